#include "scheduler/extender_options.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/duration.h"
#include "scheduler/configuration.pb.h"

namespace scheduler {
namespace {

base::Result<net::ClientTls> read_tls(const file::Extender& from, const std::string& at) {
    const auto& tls = from.tlsconfig();
    net::ClientTls out;
    out.ca = {tls.cafile(), tls.cadata()};
    out.certificate = {tls.certfile(), tls.certdata()};
    out.key = {tls.keyfile(), tls.keydata()};
    out.server_name = tls.servername();
    if (tls.insecure() && !out.ca.empty())
        return base::invalid_argument(
            at + ".tlsConfig.insecure: must not be set together with caFile or caData");
    if (out.certificate.empty() != out.key.empty())
        return base::invalid_argument(
            at + ".tlsConfig: the client certificate and its key must be set together");
    out.skip_verify = tls.insecure() || (from.enablehttps() && out.ca.empty());
    return out;
}

base::Status read_url(const file::Extender& from, const std::string& at, ExtenderOptions* out) {
    out->url = from.urlprefix();
    while (out->url.ends_with('/'))
        out->url.pop_back();
    const auto wrong =
        base::invalid_argument(at + ".urlPrefix: must start with http:// or https://");
    const auto scheme = out->url.find("://");
    if (scheme == std::string::npos) return wrong;
    const auto slash = std::min(out->url.find('/', scheme + 3), out->url.size());
    out->path = out->url.substr(slash);
    bool is_secure = false;
    auto server = net::Endpoint::parse(out->url.substr(0, slash), &is_secure);
    if (!server) return wrong;
    out->server = std::move(*server);
    if (is_secure) {
        TRY(out->tls, read_tls(from, at));
    }
    return {};
}

base::Status read_resources(const file::Extender& from, const std::string& at,
                            ExtenderOptions* out) {
    for (int i = 0; i < from.managedresources_size(); ++i) {
        const auto& name = from.managedresources(i).name();
        const auto field = fmt::format("{}.managedResources[{}].name", at, i);
        const auto slash = name.find('/');
        if (slash == std::string::npos || slash == 0 || slash + 1 == name.size() ||
            name.substr(0, slash).ends_with("kubernetes.io"))
            return base::invalid_argument(field + ": must be an extended resource");
        if (!out->resources.insert(name).second)
            return base::invalid_argument(field + ": duplicate resource name");
    }
    return {};
}

base::Result<ExtenderOptions> read(const file::Extender& from, const std::string& at) {
    ExtenderOptions out;
    TRY_VOID(read_url(from, at, &out));
    TRY_VOID(read_resources(from, at, &out));
    out.filter = from.filterverb();
    out.prioritize = from.prioritizeverb();
    out.preempt = from.preemptverb();
    out.bind = from.bindverb();
    out.weight = from.weight();
    out.knows_nodes = from.nodecachecapable();
    out.may_fail = from.ignorable();
    if (!out.prioritize.empty() && out.weight <= 0)
        return base::invalid_argument(at + ".weight: must be greater than 0");
    if (from.httptimeout().empty()) return out;
    const auto timeout = base::parse_go_duration(from.httptimeout());
    if (!timeout || *timeout < 0)
        return base::invalid_argument(at + ".httpTimeout: must be a duration such as 5s");
    if (*timeout > 0)
        out.timeout =
            std::chrono::ceil<std::chrono::milliseconds>(std::chrono::nanoseconds(*timeout));
    return out;
}

bool asks_for(const api::core::Pod& pod, const std::set<std::string>& resources) {
    const auto is_among = [&](const auto& amounts) {
        return std::any_of(amounts.begin(), amounts.end(),
                           [&](const auto& one) { return resources.contains(one.first); });
    };
    const auto any = [&](const auto& containers) {
        return std::any_of(containers.begin(), containers.end(), [&](const auto& container) {
            return is_among(container.resources().requests()) ||
                   is_among(container.resources().limits());
        });
    };
    return any(pod.spec().containers()) || any(pod.spec().initcontainers());
}

}  // namespace

bool is_for(const ExtenderOptions& extender, const api::core::Pod& pod) {
    return extender.resources.empty() || asks_for(pod, extender.resources);
}

base::Result<std::vector<ExtenderOptions>> read_extenders(
    const file::KubeSchedulerConfiguration& from) {
    std::vector<ExtenderOptions> out;
    bool has_binder = false;
    for (int i = 0; i < from.extenders_size(); ++i) {
        const auto at = fmt::format("extenders[{}]", i);
        TRY(auto one, read(from.extenders(i), at));
        if (!one.bind.empty() && std::exchange(has_binder, true))
            return base::invalid_argument(at + ".bindVerb: only one extender may implement bind");
        out.push_back(std::move(one));
    }
    return out;
}

std::vector<std::string> resources_of_extenders(const file::KubeSchedulerConfiguration& from) {
    std::vector<std::string> out;
    for (const auto& extender : from.extenders())
        for (const auto& resource : extender.managedresources())
            if (resource.ignoredbyscheduler()) out.push_back(resource.name());
    return out;
}

}  // namespace scheduler
