#include "tools/coxswain/config.h"

#include <fmt/format.h>

#include <filesystem>

#include "base/log.h"
#include "hosts/system/own_address.h"
#include "base/duration.h"
#include "base/schedule.h"

namespace tools {

namespace {

// What the host's directory holds is used where nothing else is said.
void use_host_files(Config* c) {
    if (c->host_dir.empty()) return;
    const hosts::HostFiles files = host_files(*c);
    const auto use = [](std::string* value, const std::string& file) {
        if (value->empty()) *value = file;
    };
    use(&c->tls.ca, files.authority());
    use(&c->tls.certificate, files.master());
    use(&c->tls.key, files.master());
    c->tls.revoked = files.revoked();
    use(&c->api.client_ca, files.users_authority());
    if (c->api.kubelet_certificate.empty() && c->api.kubelet_key.empty())
        c->api.kubelet_certificate = c->api.kubelet_key = files.kubelet_client();
    if (c->api.service_account_signing_endpoint.empty())
        use(&c->api.service_account_signing_key, files.accounts());
}

}  // namespace

base::Result<std::vector<net::Endpoint>> store_endpoints(const Config& c, bool* secure) {
    constexpr std::string_view kUnix = "unix://";
    std::vector<net::Endpoint> out;
    for (const auto& text : c.store_endpoints) {
        const bool is_socket = text.starts_with(kUnix) && text != kUnix;
        if (is_socket) *secure = false;
        const auto endpoint = is_socket ? net::Endpoint{"unix:" + text.substr(kUnix.size()), 0}
                                        : net::Endpoint::parse(text, secure);
        if (!endpoint) return endpoint.error().with_context("--store");
        out.push_back(*endpoint);
    }
    return out;
}

std::string client_url(const Config& c) {
    if (!c.store.advertise_client.empty()) return c.store.advertise_client;
    return (c.insecure ? "http://" : "https://") + c.store.listen_client.front();
}

hosts::HostFiles host_files(const Config& c) {
    return hosts::HostFiles(c.host_dir);
}

base::Result<Times> snapshot_times(const StoreConfig& c) {
    constexpr const char* kFlag = "--snapshot-schedule";
    if (c.snapshot_schedule.empty()) return Times([](auto) { return std::nullopt; });
    if (const auto often = base::parse_duration(kFlag, c.snapshot_schedule)) {
        if (*often < base::Millis(1000))
            return base::invalid_argument(std::string(kFlag) + " must be at least 1s");
        return Times([every = *often](auto time) { return std::optional(time + every); });
    }
    TRY(auto schedule, in_context(base::Schedule::parse(c.snapshot_schedule), kFlag));
    return Times([s = schedule](auto time) { return s.next(time); });
}

base::Status complete(ConfigReader& reader, Commands commands) {
    Config* const c = &reader.config;
    TRY(const auto gates, hosts::upstream_flags::parse_feature_gates(c->feature_gates, c->release));
    api::emulate(c->release, gates);
    TRY_VOID(reader.upstream().check_deferred(c->release));
    use_host_files(c);
    c->store_prefix = std::filesystem::path("/./" + c->store_prefix).lexically_normal();
    if (c->store_prefix.ends_with('/')) c->store_prefix.pop_back();
    c->tls.limits.only_tls13 = c->tls_min_version.ends_with('3');
    c->tls.limits.cipher_suites = c->cipher_suites;
    if (c->store.auto_tls && !c->insecure) TRY_VOID(use_auto_tls(c));
    if (c->store.peer_auto_tls) TRY_VOID(use_peer_auto_tls(c));
    const std::string scheme = c->insecure ? "http://" : "https://";
    // What others are told of an address to listen on, where nothing else is said.
    const auto advertise = [](const std::string& listen, const char* flag,
                              const std::string& before, bool with_port,
                              std::string* out) -> base::Status {
        const auto endpoint = net::Endpoint::parse(listen);
        if (!out->empty() || !endpoint || !is_everywhere(endpoint->host)) return {};
        const auto own = own_address();
        if (!own)
            return base::invalid_argument(
                fmt::format("{} is required: {} is a wildcard address, and no address that other "
                            "hosts can reach was detected",
                            flag, listen));
        *out = with_port ? before + net::Endpoint{*own, endpoint->port}.to_string() : *own;
        LOG_INFO("main", "{} defaults to {}, from this host's default route", flag, *out);
        return {};
    };
    if ((commands & subcommand::kWithStore) != 0) {
        TRY_VOID(advertise(c->store.listen_peer, "--advertise-peer", scheme, true,
                           &c->store.advertise_peer));
        TRY_VOID(advertise(c->store.listen_client.front(), "--advertise-client", scheme, true,
                           &c->store.advertise_client));
    }
    if ((commands & subcommand::kWithApi) != 0)
        TRY_VOID(advertise(c->api.listen_api, "--advertise-address", "", false,
                           &c->api.advertise_address));
    return {};
}

}  // namespace tools
