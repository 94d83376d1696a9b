#include "api/kinds/core/probes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "api/proto/core_v1_podspec.pb.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

std::string bad_header(std::string_view name) {
    const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-'; };
    if (!name.empty() && std::all_of(name.begin(), name.end(), is_plain)) return {};
    return "a valid HTTP header must consist of alphanumeric characters or '-' (e.g. "
           "'X-Header-Name', regex used for validation is '[-A-Za-z0-9]+')";
}

template <class Of>
void check_handler(const Of& h, const Place& at, std::int64_t grace) {
    OnlyOne handler(at, "may not specify more than 1 handler type");
    if (handler.takes(h.has_exec(), "exec") && h.exec().command().empty())
        (at / "exec" / "command").required();
    if (handler.takes(h.has_httpget(), "httpGet")) {
        const auto& get = h.httpget();
        const Place place = at / "httpGet";
        (place / "path").needs(get.path());
        check_port(get.port(), place / "port");
        (place / "scheme").is_one_of(get.scheme(), {"HTTP", "HTTPS"});
        for (const auto& header : get.httpheaders())
            (place / "httpHeaders").obeys(header.name(), bad_header);
    }
    if (handler.takes(h.has_tcpsocket(), "tcpSocket"))
        check_port(h.tcpsocket().port(), at / "tcpSocket" / "port");
    if constexpr (requires { h.grpc(); }) {
        if (handler.takes(h.has_grpc(), "grpc")) (at / "grpc" / "port").is_port(h.grpc().port());
    } else {
        if (handler.takes(h.has_sleep(), "sleep") &&
            (h.sleep().seconds() < 0 || h.sleep().seconds() > grace))
            (at / "sleep")
                .invalid_number(
                    h.sleep().seconds(),
                    fmt::format(
                        "must be non-negative and less than terminationGracePeriodSeconds ({})",
                        grace));
    }
    if (handler.none()) at.required("must specify a handler type");
}

void check_probe(const core::Probe& probe, const Place& at) {
    check_handler(probe.handler(), at, 0);
    (at / "initialDelaySeconds").is_not_negative(probe.initialdelayseconds());
    (at / "timeoutSeconds").is_not_negative(probe.timeoutseconds());
    (at / "periodSeconds").is_not_negative(probe.periodseconds());
    (at / "successThreshold").is_not_negative(probe.successthreshold());
    (at / "failureThreshold").is_not_negative(probe.failurethreshold());
    if (probe.has_terminationgraceperiodseconds() && probe.terminationgraceperiodseconds() <= 0)
        (at / "terminationGracePeriodSeconds")
            .invalid_number(probe.terminationgraceperiodseconds(), "must be greater than 0");
}

}  // namespace

void check_life(const core::Container& c, const Place& at, const core::PodSpec& pod) {
    const std::int64_t grace = pod.terminationgraceperiodseconds();
    if (c.lifecycle().has_poststart())
        check_handler(c.lifecycle().poststart(), at / "lifecycle" / "postStart", grace);
    if (c.lifecycle().has_prestop())
        check_handler(c.lifecycle().prestop(), at / "lifecycle" / "preStop", grace);
    const auto once = [&](const core::Probe& probe, const char* field) {
        check_probe(probe, at / field);
        if (probe.successthreshold() != 1)
            (at / field / "successThreshold").invalid_number(probe.successthreshold(), "must be 1");
    };
    if (c.has_livenessprobe()) once(c.livenessprobe(), "livenessProbe");
    if (c.has_readinessprobe()) {
        check_probe(c.readinessprobe(), at / "readinessProbe");
        if (c.readinessprobe().has_terminationgraceperiodseconds())
            (at / "readinessProbe" / "terminationGracePeriodSeconds")
                .invalid_number(c.readinessprobe().terminationgraceperiodseconds(),
                                "must not be set for readinessProbes");
    }
    if (c.has_startupprobe()) once(c.startupprobe(), "startupProbe");
}

}  // namespace kinds
