#include "tools/config.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "api/address_range.h"
#include "base/log.h"
#include "base/schedule.h"
#include "tools/auto_tls.h"
#include "tools/own_address.h"

namespace tools {

net::ServerTls TlsFiles::server(net::ClientAuth auth, const std::string& others) const {
    net::ServerTls out;
    out.certificate = net::PemSource::from_file(certificate);
    out.key = net::PemSource::from_file(key);
    out.client_ca = {net::PemSource::from_file(ca)};
    if (!others.empty()) out.client_ca.push_back(net::PemSource::from_file(others));
    out.client_auth = auth;
    out.limits = limits;
    return out;
}

net::ClientTls TlsFiles::client() const {
    net::ClientTls out;
    out.ca = net::PemSource::from_file(ca);
    const bool own = client_certificate.empty();
    out.certificate = net::PemSource::from_file(own ? certificate : client_certificate);
    out.key = net::PemSource::from_file(own ? key : client_key);
    out.limits = limits;
    return out;
}

TlsFiles Config::peer_files() const {
    TlsFiles out = tls;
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

base::Result<base::Millis> parse_duration(const char* flag, const std::string& text) {
    constexpr std::pair<std::string_view, double> kUnits[] = {
        {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}};
    constexpr double kLongest = 3.6e6 * 24 * 36500;  // a hundred years
    const base::Error bad = base::invalid_argument(
        fmt::format("{}: \"{}\" is no duration, such as 30s or 1h30m", flag, text));
    double sum = 0;
    std::string_view rest = text == "0" ? "0s" : std::string_view(text);
    if (rest.empty()) return bad;
    while (!rest.empty()) {
        double n = 0;
        const auto [end, error] =
            std::from_chars(rest.data(), rest.data() + rest.size(), n, std::chars_format::fixed);
        if (error != std::errc() || !(n >= 0)) return bad;
        rest.remove_prefix(static_cast<std::size_t>(end - rest.data()));
        const auto letters = std::min(rest.find_first_of("0123456789."), rest.size());
        const auto unit = std::find_if(std::begin(kUnits), std::end(kUnits), [&](const auto& u) {
            return u.first == rest.substr(0, letters);
        });
        if (unit == std::end(kUnits)) return bad;
        rest.remove_prefix(letters);
        sum += n * unit->second;
    }
    return base::Millis(static_cast<std::int64_t>(std::min(sum, kLongest)));
}

std::string client_url(const Config& c) {
    if (!c.advertise_client.empty()) return c.advertise_client;
    return (c.insecure ? "http://" : "https://") + c.listen_client.front();
}

hosts::HostFiles host_files(const Config& c) {
    return hosts::HostFiles(c.host_dir);
}

base::Result<hosts::Lifetimes> lifetimes(const Config& c) {
    using std::chrono::seconds;
    hosts::Lifetimes out;
    TRY(const base::Millis certificate,
        parse_duration("--certificate-lifetime", c.certificate_lifetime));
    TRY(const base::Millis authority, parse_duration("--authority-lifetime", c.authority_lifetime));
    out.certificate = std::chrono::duration_cast<seconds>(certificate);
    out.authority = std::chrono::duration_cast<seconds>(authority);
    if (out.certificate < seconds(10))
        return base::invalid_argument("--certificate-lifetime must be 10s at least");
    if (out.authority < 3 * out.certificate)
        return base::invalid_argument(
            "--authority-lifetime must be three times --certificate-lifetime at least");
    return out;
}

base::Result<Times> snapshot_times(const Config& c) {
    constexpr const char* kFlag = "--snapshot-schedule";
    if (c.snapshot_schedule.empty()) return Times([](auto) { return std::nullopt; });
    if (const auto often = parse_duration(kFlag, c.snapshot_schedule)) {
        if (*often < base::Millis(1000))
            return base::invalid_argument(std::string(kFlag) + " must be a second at least");
        return Times([every = *often](auto time) { return std::optional(time + every); });
    }
    auto schedule = base::Schedule::parse(c.snapshot_schedule);
    if (!schedule) return schedule.error().with_context(kFlag);
    return Times([s = *schedule](auto time) { return s.next(time); });
}

// What the host's directory holds is used where nothing else is said.
static void use_host_files(Config* c) {
    if (c->host_dir.empty()) return;
    const hosts::HostFiles files = host_files(*c);
    const auto use = [](std::string* value, const std::string& file) {
        if (value->empty()) *value = file;
    };
    use(&c->tls.ca, files.authority());
    use(&c->tls.certificate, files.master());
    use(&c->tls.key, files.master());
    use(&c->client_ca, files.users_authority());
    use(&c->service_account_signing_key, files.accounts());
}

base::Status complete(Config* c, FlagGroups groups) {
    use_host_files(c);
    c->tls.limits.only_tls13 = c->tls_min_version == "TLS1.3";
    c->tls.limits.cipher_suites = c->cipher_suites;
    if (c->auto_tls && !c->insecure) TRY_VOID(use_auto_tls(c));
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
                fmt::format("{} is needed: {} is every address of this host, and none of them is "
                            "the one by which others reach it",
                            flag, listen));
        *out = with_port ? before + net::Endpoint{*own, endpoint->port}.to_string() : *own;
        LOG_INFO("main", "{} is {}, by this host's default route", flag, *out);
        return {};
    };
    if (groups.store) {
        TRY_VOID(advertise(c->listen_peer, "--advertise-peer", scheme, true, &c->advertise_peer));
        TRY_VOID(advertise(c->listen_client.front(), "--advertise-client", scheme, true,
                           &c->advertise_client));
    }
    if (groups.api)
        TRY_VOID(advertise(c->listen_api, "--advertise-address", "", false, &c->advertise_address));
    return {};
}

bool is_loopback(const std::string& host) {
    in_addr v4{};
    if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return (ntohl(v4.s_addr) >> 24) == 127;
    return host == "::1" || host == "localhost";
}

namespace {

base::Status check_address(const std::string& text, const char* flag_name, bool insecure) {
    auto parsed = net::Endpoint::parse(text);
    if (!parsed)
        return base::invalid_argument(fmt::format("{}: {}", flag_name, parsed.error().message));
    if (insecure && !is_loopback(parsed->host))
        return base::invalid_argument(
            fmt::format("--insecure: {} is {}, which is not a loopback address", flag_name, text));
    return {};
}

base::Status check_file(const std::string& path, const char* flag_name) {
    if (path.empty())
        return base::invalid_argument(
            fmt::format("{} is needed (or --insecure, on loopback)", flag_name));
    std::error_code ec;
    if (!std::filesystem::is_regular_file(path, ec))
        return base::invalid_argument(fmt::format("{}: there is no file {}", flag_name, path));
    return {};
}

// Both or none of them.
base::Status check_pair(const std::string& certificate, const std::string& key,
                        const std::string& name) {
    if (certificate.empty() && key.empty()) return {};
    TRY_VOID(check_file(certificate, (name + "-cert-file").c_str()));
    return check_file(key, (name + "-key-file").c_str());
}

base::Status check_durations(const Config& c, FlagGroups groups) {
    if (const auto checked = lifetimes(c); !checked) return checked.error();
    if (groups.store || groups.api)
        TRY_VOID(parse_duration("--shutdown-delay-duration", c.shutdown_delay));
    if (groups.api) TRY_VOID(parse_duration("--etcd-compaction-interval", c.compaction_interval));
    if (!groups.store) return {};
    if (const auto times = snapshot_times(c); !times) return times.error();
    TRY(const base::Millis progress,
        parse_duration("--watch-progress-notify-interval", c.progress_interval));
    if (progress <= progress.zero())
        return base::invalid_argument("--watch-progress-notify-interval must be more than 0");
    return {};
}

base::Status check_store_files(const Config& c) {
    TRY_VOID(check_pair(c.peer_tls.certificate, c.peer_tls.key, "--peer"));
    TRY_VOID(check_pair(c.peer_tls.client_certificate, c.peer_tls.client_key, "--peer-client"));
    if (!c.peer_tls.ca.empty()) TRY_VOID(check_file(c.peer_tls.ca, "--peer-trusted-ca-file"));
    if (!c.peer_crl.empty()) TRY_VOID(check_file(c.peer_crl, "--peer-crl-file"));
    if (!c.client_crl.empty()) TRY_VOID(check_file(c.client_crl, "--client-crl-file"));
    return {};
}

base::Status check_token_flags(const Config& c) {
    if (!c.service_account_signing_key.empty())
        TRY_VOID(check_file(c.service_account_signing_key, "--service-account-signing-key-file"));
    for (const auto& file : c.service_account_keys)
        TRY_VOID(check_file(file, "--service-account-key-file"));
    return {};
}

base::Status check_kubelet_flags(const Config& c) {
    if (!c.kubelet_certificate.empty() || !c.kubelet_key.empty()) {
        TRY_VOID(check_file(c.kubelet_certificate, "--kubelet-client-certificate"));
        TRY_VOID(check_file(c.kubelet_key, "--kubelet-client-key"));
    }
    if (c.kubelet_ca.empty()) return {};
    return check_file(c.kubelet_ca, "--kubelet-certificate-authority");
}

base::Status check_hollow_flags(const Config& c) {
    if (!c.kubelet_address.empty() && !may_be_own(c.kubelet_address))
        return base::invalid_argument("--kubelet-address: " + c.kubelet_address +
                                      " is no address of this host");
    if (!c.logs_file.empty()) TRY_VOID(check_file(c.logs_file, "--logs-file"));
    if (!c.exec_file.empty()) TRY_VOID(check_file(c.exec_file, "--exec-file"));
    const std::string& to = c.port_forward_to;
    int port = 0;
    const bool is_port =
        std::from_chars(to.data(), to.data() + to.size(), port).ptr == to.data() + to.size();
    if (to.empty() || (is_port && port > 0 && port < 65536)) return {};
    return check_file(to, "--port-forward-to");
}

base::Status check_store_flags(const Config& c) {
    TRY_VOID(check_address(c.listen_peer, "--listen-peer", c.insecure));
    for (const auto& address : c.listen_client)
        TRY_VOID(check_address(address, "--listen-client", c.insecure));
    for (const auto& url : c.listen_metrics)
        TRY_VOID(check_address(url, "--listen-metrics-urls", false));
    if (c.store.election_ms < 3 * c.store.heartbeat_ms)
        return base::invalid_argument(
            fmt::format("--election-ms ({}) must be at least three times --heartbeat-ms ({})",
                        c.store.election_ms, c.store.heartbeat_ms));
    for (const auto& endpoint : c.join)
        if (auto parsed = net::Endpoint::parse(endpoint); !parsed)
            return base::invalid_argument("--join: " + parsed.error().message);
    if (!c.join.empty() && !c.initial_cluster.empty())
        return base::invalid_argument(
            "--join and --initial-cluster exclude each other: a member joins a cluster or "
            "begins one");
    if (!c.advertise_peer.empty())
        if (auto parsed = net::Endpoint::parse(c.advertise_peer); !parsed)
            return base::invalid_argument("--advertise-peer: " + parsed.error().message);
    bool found = c.initial_cluster.empty();
    for (const auto& member : c.initial_cluster) {
        const auto equals = member.find('=');
        if (equals == std::string::npos || equals == 0)
            return base::invalid_argument("--initial-cluster: \"" + member + "\" is not name=URL");
        auto url = net::Endpoint::parse(member.substr(equals + 1));
        if (!url) return base::invalid_argument("--initial-cluster: " + url.error().message);
        found = found || member.substr(0, equals) == c.name;
    }
    if (!found)
        return base::invalid_argument("--initial-cluster does not name this member, " + c.name);
    return {};
}

base::Status check_api_flags(const Config& c) {
    TRY_VOID(check_address(c.listen_api, "--listen-api", c.insecure));
    if (!c.token_file.empty()) TRY_VOID(check_file(c.token_file, "--token-auth-file"));
    TRY_VOID(check_token_flags(c));
    TRY_VOID(check_kubelet_flags(c));
    if (auto range = api::parse_range(c.service_range); !range)
        return base::invalid_argument("--service-cluster-ip-range: " + range.error().message);
    return {};
}

base::Status check_controllers_flags(const Config& c) {
    if (!c.service_account_private_key.empty())
        TRY_VOID(check_file(c.service_account_private_key, "--service-account-private-key-file"));
    if (!c.root_ca.empty()) TRY_VOID(check_file(c.root_ca, "--root-ca-file"));
    if (c.signing_certificate.empty() != c.signing_key.empty())
        return base::invalid_argument(
            "--cluster-signing-cert-file and --cluster-signing-key-file belong together");
    if (!c.signing_key.empty()) {
        TRY_VOID(check_file(c.signing_certificate, "--cluster-signing-cert-file"));
        TRY_VOID(check_file(c.signing_key, "--cluster-signing-key-file"));
    }
    return {};
}

}  // namespace

base::Status validate(const Config& c, FlagGroups groups) {
    if (c.name.empty()) return base::invalid_argument("--name must not be empty");
    if (!c.insecure) {
        TRY_VOID(check_file(c.tls.ca, "--ca-file"));
        TRY_VOID(check_file(c.tls.certificate, "--cert-file"));
        TRY_VOID(check_file(c.tls.key, "--key-file"));
        if (!c.trusted_ca.empty()) TRY_VOID(check_file(c.trusted_ca, "--trusted-ca-file"));
        if (!c.client_ca.empty()) TRY_VOID(check_file(c.client_ca, "--client-ca-file"));
        TRY_VOID(check_pair(c.tls.client_certificate, c.tls.client_key, "--client"));
        if (groups.store) TRY_VOID(check_store_files(c));
    }
    TRY_VOID(check_durations(c, groups));
    if (groups.store) TRY_VOID(check_store_flags(c));
    if (groups.store_client)
        for (const auto& endpoint : c.store_endpoints)
            if (auto parsed = net::Endpoint::parse(endpoint); !parsed)
                return base::invalid_argument("--store: " + parsed.error().message);
    if (groups.api) TRY_VOID(check_api_flags(c));
    if (groups.controllers) TRY_VOID(check_controllers_flags(c));
    if (groups.api_client)
        if (auto parsed = net::Endpoint::parse(c.api_endpoint); !parsed)
            return base::invalid_argument("--server: " + parsed.error().message);
    if (groups.hollow) TRY_VOID(check_hollow_flags(c));
    if (groups.election &&
        !(c.retry_seconds < c.renew_seconds && c.renew_seconds < c.lease_seconds))
        return base::invalid_argument(
            "--leader-elect-retry-seconds < --leader-elect-renew-seconds < "
            "--leader-elect-lease-seconds must hold");
    return {};
}

}  // namespace tools
