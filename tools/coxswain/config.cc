#include "tools/coxswain/config.h"

#include <fmt/format.h>

#include <filesystem>

#include "base/log.h"
#include "hosts/system/own_address.h"
#include "hosts/objects/cluster_profile.h"
#include "net/http.h"
#include "tools/coxswain/auto_tls.h"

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

net::TlsFiles Config::peer_files() const {
    const net::TlsFiles& peer_tls = store.peer_tls;
    net::TlsFiles out = tls;
    if (!peer_tls.ca.empty()) out.ca = peer_tls.ca;
    if (!peer_tls.certificate.empty()) {
        out.certificate = peer_tls.certificate;
        out.key = peer_tls.key;
        out.client_certificate = out.client_key = "";
    }
    if (!peer_tls.client_certificate.empty()) {
        out.client_certificate = peer_tls.client_certificate;
        out.client_key = peer_tls.client_key;
    }
    return out;
}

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

base::Result<hosts::Lifetimes> lifetimes(const Config& c) {
    return hosts::parse_lifetimes(c.certificate_lifetime, c.authority_lifetime);
}

base::Status complete(Config* c, FlagGroups groups) {
    const auto release = api::parse_release(c->emulated_version);
    if (!release) return release.error().with_context("--emulated-version");
    TRY(const auto gates, hosts::upstream_flags::parse_feature_gates(c->feature_gates, *release));
    api::emulate(*release, gates);
    TRY_VOID(c->upstream_flags->check_deferred(*release));
    use_host_files(c);
    c->store_prefix = std::filesystem::path("/./" + c->store_prefix).lexically_normal();
    if (c->store_prefix.ends_with('/')) c->store_prefix.pop_back();
    c->tls.limits.only_tls13 = c->tls_min_version.ends_with('3');
    c->tls.limits.cipher_suites = c->cipher_suites;
    if (c->store.auto_tls && !c->insecure) TRY_VOID(use_auto_tls(c));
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
    if (groups.store) {
        TRY_VOID(advertise(c->store.listen_peer, "--advertise-peer", scheme, true,
                           &c->store.advertise_peer));
        TRY_VOID(advertise(c->store.listen_client.front(), "--advertise-client", scheme, true,
                           &c->store.advertise_client));
    }
    if (groups.api)
        TRY_VOID(advertise(c->api.listen_api, "--advertise-address", "", false,
                           &c->api.advertise_address));
    return {};
}

base::Status validate(const Config& c, FlagGroups groups) {
    if (c.name.empty()) return base::invalid_argument("--name must not be empty");
    const bool has_other_credentials = (groups.api && !groups.store) || !c.kubeconfig.empty();
    if (!c.insecure && !c.is_etcd &&
        !(has_other_credentials && c.tls.ca.empty() && c.tls.certificate.empty())) {
        TRY_VOID(check_file(c.tls.ca, "--ca-file"));
        TRY_VOID(check_file(c.tls.certificate, "--cert-file"));
        TRY_VOID(check_file(c.tls.key, "--key-file"));
        TRY_VOID(check_pair(c.tls.client_certificate, c.tls.client_key, "--client"));
    }
    if (!c.store.vip.empty() && c.host_dir.empty())
        return base::invalid_argument("--vip works only on a node that coxctl has set up");
    if (!c.store.pod_network.empty()) {
        if (c.host_dir.empty())
            return base::invalid_argument(
                "--pod-network works only on a node that coxctl has set up");
        TRY_VOID(profile_of({{kPodNetworkKey, {c.store.pod_network}},
                             {"cluster-cidr", c.controllers.cluster_cidrs},
                             {"service-cluster-ip-range", {c.api.service_range}}}));
    }
    TRY_VOID(lifetimes(c));
    TRY_VOID(base::parse_duration("--shutdown-delay-duration", c.shutdown_delay));
    bool secure = true;
    TRY_VOID(store_endpoints(c, &secure));
    if (groups.api_client && c.api_endpoint.empty() && c.kubeconfig.empty())
        return base::invalid_argument("--server is required");
    if (!c.api_endpoint.empty()) TRY_VOID(check_address(c.api_endpoint, "--server"));
    if (groups.store) TRY_VOID(check(c.store, c.name, c.insecure));
    if (groups.api) TRY_VOID(check(c.api, c.insecure));
    if (groups.controllers) TRY_VOID(check(c.controllers));
    if (groups.election) TRY_VOID(check(c.election));
    if (groups.election) TRY_VOID(c.serving.check(c.insecure));
    if (groups.hollow) TRY_VOID(check(c.hollow));
    return {};
}

}  // namespace tools
