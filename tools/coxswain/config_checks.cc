// The checks of a Config that need the host's files, or more than one setting.

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "api/schema/cel/regex.h"
#include "api/selector.h"
#include "base/ascii.h"
#include "hosts/backup/s3_bucket.h"
#include "hosts/objects/cluster_profile.h"
#include "hosts/system/own_address.h"
#include "kvstore/admin/initial_cluster.h"
#include "net/http.h"
#include "net/tls_session.h"
#include "tools/coxswain/config.h"

namespace tools {

bool is_loopback(const std::string& host) {
    if (const std::string ip = ip_bytes(host); ip.size() == 4) return ip[0] == 127;
    return host == "::1" || host == "localhost";
}

base::Status check_file(const std::string& path, const char* flag_name) {
    if (path.empty())
        return base::invalid_argument(
            fmt::format("{} is required, unless --insecure is used on loopback", flag_name));
    std::error_code ec;
    if (!std::filesystem::is_regular_file(path, ec))
        return base::invalid_argument(fmt::format("{}: no such file: {}", flag_name, path));
    return {};
}

namespace {

base::Status check_address(const std::string& text, const char* flag_name, bool insecure = false) {
    TRY(const auto parsed, in_context(net::Endpoint::parse(text), flag_name));
    if (insecure && !is_loopback(parsed.host))
        return base::invalid_argument(
            fmt::format("--insecure: {} is {}, which is not a loopback address", flag_name, text));
    return {};
}

base::Status check_file_if_said(const std::string& path, const char* flag_name) {
    return path.empty() ? base::Status() : check_file(path, flag_name);
}

base::Status check_ca_file(const std::string& path, const char* flag_name) {
    if (path.empty()) return {};
    TRY_VOID(check_file(path, flag_name));
    const auto loaded = net::TlsContext::for_client({.ca = net::PemSource::from_file(path)}, {});
    return loaded ? base::Status() : loaded.error().with_context(flag_name);
}

// Both are unset, or they load and match. Their flags are `name` with the suffixes.
base::Status check_pair(const std::string& certificate, const std::string& key,
                        const std::string& name, const char* certificate_suffix = "-cert-file",
                        const char* key_suffix = "-key-file") {
    if (certificate.empty() && key.empty()) return {};
    TRY_VOID(check_file(certificate, (name + certificate_suffix).c_str()));
    TRY_VOID(check_file(key, (name + key_suffix).c_str()));
    const auto loaded =
        net::TlsContext::for_server({.certificate = net::PemSource::from_file(certificate),
                                     .key = net::PemSource::from_file(key)});
    return loaded ? base::Status() : loaded.error().with_context(name + certificate_suffix);
}

base::Status check_store_files(const StoreConfig& c) {
    TRY_VOID(check_pair(c.peer_tls.certificate, c.peer_tls.key, "--peer"));
    TRY_VOID(check_pair(c.peer_tls.client_certificate, c.peer_tls.client_key, "--peer-client"));
    TRY_VOID(check_file_if_said(c.peer_tls.ca, "--peer-trusted-ca-file"));
    TRY_VOID(check_file_if_said(c.peer_crl, "--peer-crl-file"));
    TRY_VOID(check_file_if_said(c.client_crl, "--client-crl-file"));
    return check_file_if_said(c.trusted_ca, "--trusted-ca-file");
}

base::Status check_initial_cluster(const StoreConfig& c, const std::string& name) {
    TRY(const auto members, parse_initial_cluster(c.cluster_token, c.initial_cluster));
    if (!members.empty() && std::ranges::count(members, name, &kvstore::Member::name) == 0)
        return base::invalid_argument("--initial-cluster does not include this member, " + name);
    return {};
}

base::Status check(const StoreConfig& c, const std::string& name, bool insecure) {
    if (!insecure) TRY_VOID(check_store_files(c));
    TRY_VOID(snapshot_times(c));
    if (!c.snapshot_s3.url.empty()) {
        TRY_VOID(S3Bucket::open(c.snapshot_s3));
        if (c.snapshot_schedule.empty())
            return base::invalid_argument("--snapshot-s3-url requires --snapshot-schedule");
    }
    TRY_VOID(check_address(c.listen_peer, "--listen-peer", insecure));
    for (const auto& address : c.listen_client)
        TRY_VOID(check_address(address, "--listen-client", insecure));
    for (const auto& url : c.listen_metrics)
        TRY_VOID(check_address(url, "--listen-metrics-urls"));
    if (c.settings.election_ms < 3 * c.settings.heartbeat_ms)
        return base::invalid_argument(
            fmt::format("--election-ms ({}) must be at least three times --heartbeat-ms ({})",
                        c.settings.election_ms, c.settings.heartbeat_ms));
    for (const auto& endpoint : c.join)
        TRY_VOID(check_address(endpoint, "--join"));
    if (!c.join.empty() && !c.initial_cluster.empty())
        return base::invalid_argument("--join and --initial-cluster are mutually exclusive");
    if (!c.advertise_peer.empty()) TRY_VOID(check_address(c.advertise_peer, "--advertise-peer"));
    return check_initial_cluster(c, name);
}

base::Status check(const ApiConfig& c, bool insecure) {
    if (c.flow.max_requests_inflight + c.flow.max_mutating_requests_inflight == 0)
        return base::invalid_argument(
            "--max-requests-inflight and --max-mutating-requests-inflight must not both be 0");
    if (!insecure) TRY_VOID(check_file_if_said(c.client_ca, "--client-ca-file"));
    TRY_VOID(check_address(c.listen_api, "--listen-api", insecure));
    TRY_VOID(check_file_if_said(c.token_file, "--token-auth-file"));
    for (const std::string& one : c.hsts_directives)
        if (!api::Regex::compile(R"(^ *(max-age=\d+|includeSubDomains|preload) *$)")->matches(one))
            return base::invalid_argument(
                "--strict-transport-security-directives: expected max-age=SECONDS, "
                "includeSubDomains or preload, not " +
                one);
    TRY_VOID(
        check_file_if_said(c.service_account_signing_key, "--service-account-signing-key-file"));
    for (const auto& file : c.service_account_keys)
        TRY_VOID(check_file(file, "--service-account-key-file"));
    if (!c.serving_certificate.empty() || !c.serving_key.empty()) {
        TRY_VOID(check_file(c.serving_certificate, "--tls-cert-file"));
        TRY_VOID(check_file(c.serving_key, "--tls-private-key-file"));
    }
    TRY_VOID(check_pair(c.etcd_certificate, c.etcd_key, "--etcd", "-certfile", "-keyfile"));
    TRY_VOID(check_ca_file(c.etcd_ca, "--etcd-cafile"));
    const auto& proxy = c.authentication.front_proxy;
    TRY_VOID(check_ca_file(proxy.ca_file, "--requestheader-client-ca-file"));
    TRY_VOID(check_pair(proxy.client_certificate, proxy.client_key, "--proxy-client"));
    TRY_VOID(check_pair(c.kubelet_certificate, c.kubelet_key, "--kubelet-client", "-certificate",
                        "-key"));
    TRY_VOID(check_ca_file(c.kubelet_ca, "--kubelet-certificate-authority"));
    if (auto range = api::parse_range(c.service_range); !range)
        return range.error().with_context("--service-cluster-ip-range");
    return {};
}

base::Status check(const ControllersConfig& c) {
    for (const auto& [start, signer] : kSigners)
        if (const auto it = c.signers.find(signer); it != c.signers.end())
            TRY_VOID(check_pair(it->second.certificate, it->second.key, std::string("--") + start));
    TRY_VOID(
        check_file_if_said(c.service_account_private_key, "--service-account-private-key-file"));
    TRY_VOID(check_ca_file(c.root_ca, "--root-ca-file"));
    if (c.signing_certificate.empty() != c.signing_key.empty())
        return base::invalid_argument(
            "--cluster-signing-cert-file and --cluster-signing-key-file must be set together");
    return check_pair(c.signing_certificate, c.signing_key, "--cluster-signing");
}

base::Status check(const ElectionConfig& c) {
    if (c.retry_seconds < c.renew_seconds && c.renew_seconds < c.lease_seconds) return {};
    return base::invalid_argument(
        "leader election requires --leader-elect-retry-seconds < --leader-elect-renew-seconds < "
        "--leader-elect-lease-seconds");
}

base::Status check(const HollowConfig& c) {
    if (c.count == 0 && c.nodes_file.empty())
        return base::invalid_argument("--count must be at least 1 without --nodes-file");
    TRY_VOID(in_context(api::LabelSelector::parse(c.adopt), "--adopt"));
    if (c.wire && !(c.stages.empty() && c.kubelet_address.empty() && c.logs_file.empty() &&
                    c.exec_file.empty() && c.port_forward_to.empty()))
        return base::invalid_argument(
            "--wire cannot be used with --stages, --kubelet-address, --logs-file, --exec-file or "
            "--port-forward-to");
    if (!c.kubelet_address.empty() && !may_be_own(c.kubelet_address))
        return base::invalid_argument("--kubelet-address: " + c.kubelet_address +
                                      " is not an address of this host");
    TRY_VOID(check_file_if_said(c.logs_file, "--logs-file"));
    TRY_VOID(check_file_if_said(c.exec_file, "--exec-file"));
    const std::string& to = c.port_forward_to;
    if (to.empty() || base::parse_number<std::uint16_t>(to).value_or(0) > 0) return {};
    return check_file(to, "--port-forward-to");
}

}  // namespace

base::Status validate(const Config& c, Commands commands) {
    const auto runs = [commands](Commands some) { return (commands & some) != 0; };
    if (c.name.empty()) return base::invalid_argument("--name must not be empty");
    const bool has_other_credentials = runs(subcommand::kApiServer) || !c.kubeconfig.empty();
    if (!c.insecure && !c.is_etcd &&
        !(has_other_credentials && c.tls.ca.empty() && c.tls.certificate.empty())) {
        TRY_VOID(check_file(c.tls.ca, "--ca-file"));
        TRY_VOID(check_file(c.tls.certificate, "--cert-file"));
        TRY_VOID(check_file(c.tls.key, "--key-file"));
        TRY_VOID(check_pair(c.tls.client_certificate, c.tls.client_key, "--client"));
    }
    if (c.store.force_new_cluster && !c.host_dir.empty())
        return base::invalid_argument(
            "--force-new-cluster does not work on a node that coxctl has set up");
    if (!c.store.vip.empty() && c.host_dir.empty())
        return base::invalid_argument("--vip works only on a node that coxctl has set up");
    if (!c.store.pod_network.empty()) {
        if (c.host_dir.empty())
            return base::invalid_argument(
                "--pod-network works only on a node that coxctl has set up");
        TRY_VOID(profile_of(c));
    }
    TRY_VOID(check_worker_settings(c));
    TRY_VOID(c.lifetimes.check());
    if (runs(subcommand::kApiServer) && c.store_endpoints.empty())
        return base::invalid_argument("--store is required");
    bool secure = true;
    TRY_VOID(store_endpoints(c, &secure));
    if (!runs(subcommand::kWithStore | subcommand::kWithApi) && c.api_endpoint.empty() &&
        c.kubeconfig.empty())
        return base::invalid_argument("--server is required");
    if (!c.api_endpoint.empty()) TRY_VOID(check_address(c.api_endpoint, "--server"));
    if (runs(subcommand::kWithStore)) TRY_VOID(check(c.store, c.name, c.insecure));
    if (runs(subcommand::kWithApi)) TRY_VOID(check(c.api, c.insecure));
    if (runs(subcommand::kWithControllers)) TRY_VOID(check(c.controllers));
    if (runs(subcommand::kWithElection)) TRY_VOID(check(c.election));
    if (runs(subcommand::kWithElection)) TRY_VOID(c.serving.check(c.insecure));
    if (runs(subcommand::kHollowNodes)) TRY_VOID(check(c.hollow));
    return {};
}

}  // namespace tools
