#pragma once
// What `coxswain` is told: by flags, by environment variables (COXSWAIN_DATA_DIR for --data-dir),
// and by a YAML file
// (--config), in this order of precedence. An unknown key or a bad value stops the start and is
// named.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/address_range.h"
#include "apiserver/audit/options.h"
#include "base/loop.h"
#include "base/result.h"
#include "hosts/host_files.h"
#include "kvstore/settings.h"
#include "net/http.h"
#include "net/tls.h"

namespace CLI {
class App;
}

namespace tools {

// Files of certificates. One certificate serves as server and as client, unless there is another
// one for the latter.
struct TlsFiles {
    std::string ca;           // who may talk to us, and whom we trust
    std::string certificate;  // the leaf first
    std::string key;
    std::string client_certificate;
    std::string client_key;
    net::TlsLimits limits;

    // `others`: a file of further authorities whose certificates clients may show, or "".
    net::ServerTls server(net::ClientAuth auth, const std::string& others = {}) const;
    net::ClientTls client() const;
};

// An entry of the log and a frame between members hold 64 MiB; the command around a request is
// small. Larger requests are refused, whatever --max-request-bytes says.
inline constexpr std::int64_t kMaxRequestBytes = std::int64_t{63} << 20;

struct Config {
    std::string name = "default";
    std::string data_dir = "coxswain-data";
    std::string log_level = "info";
    bool insecure = false;
    TlsFiles tls;

    // The store
    std::string cluster_token = "coxswain";
    // "m1=https://127.0.0.1:2380" each; empty: a cluster of this member alone.
    std::vector<std::string> initial_cluster;
    // Client endpoints of a running cluster that this member was added to.
    std::vector<std::string> join;
    // Only the store runs, and follows without a vote.
    bool standby = false;
    std::string join_user;  // "name:password" of the running cluster's; "": the certificate says it
    std::string advertise_peer;  // URL; from listen_peer when empty
    bool without_fsync = false;
    kvstore::Settings store;
    std::string auto_compaction_mode = "periodic";
    std::string auto_compaction_retention = "0";
    std::string listen_peer = "127.0.0.1:2380";
    std::vector<std::string> listen_client = {"127.0.0.1:2379"};
    std::vector<std::string> listen_metrics;  // URLs
    std::string advertise_client;             // URL; from listen_client when empty
    std::uint32_t leader_priority = 0;
    std::string read_mode = "index";
    std::string auth_token = "simple";  // or "jwt,…", see kvstore/server/jwt.h
    std::string trusted_ca;             // of clients who are no members
    bool client_cert_auth = true;
    std::string client_crl;
    std::int64_t auth_token_ttl = 300;  // seconds
    int bcrypt_cost = 10;
    std::string progress_interval = "10m";
    // For the members' port, where it has certificates of its own.
    TlsFiles peer_tls;
    std::string peer_crl;
    std::vector<std::string> peer_allowed_cn;
    std::string tls_min_version = "TLS1.2";
    std::vector<std::string> cipher_suites;
    bool auto_tls = false;
    // Snapshots that the member takes of itself: cron, or how often; "": none.
    std::string snapshot_schedule;
    std::string snapshot_dir;  // DATA-DIR/../snapshots when empty
    int snapshot_keep = 5;

    // Where the API server's store is when it is not in this process.
    std::vector<std::string> store_endpoints;
    // The API server
    std::string listen_api = "127.0.0.1:6443";
    std::string advertise_address;  // from listen_api when empty
    std::string token_file;
    std::string client_ca;  // of users who have nothing to do with the store
    bool anonymous = true;
    apiserver::audit::Options audit;
    // Who it is to kubelets; the names are kube-apiserver's.
    std::string kubelet_certificate;  // as to all other servers when empty
    std::string kubelet_key;
    std::string kubelet_ca;  // of theirs; not checked when empty
    std::vector<std::string> kubelet_address_types;
    // Tokens of service accounts; the names are kube-apiserver's.
    std::vector<std::string> service_account_issuers;
    std::string service_account_signing_key;
    std::vector<std::string> service_account_keys;
    std::vector<std::string> api_audiences;
    std::string service_account_jwks_uri;
    std::string service_account_max_expiration = "0s";
    bool service_account_extend_expiration = true;
    std::vector<std::string> enabled_admission;
    std::vector<std::string> disabled_admission;
    std::string service_range = api::kDefaultServiceRange;
    std::string compaction_interval = "5m0s";
    // What `coxctl init` and `join` made on this host (hosts/host_files.h); "": nothing.
    std::string host_dir;
    std::string certificate_lifetime = "8760h";
    std::string authority_lifetime = "87600h";
    // How long a process that was told to stop still serves, while it says that it is not ready.
    std::string shutdown_delay = "0s";

    // The controllers
    std::string service_account_private_key;  // of tokens in secrets; the signing key when empty
    std::string root_ca;                      // that pods are told; --ca-file when empty
    std::string signing_certificate;          // of the authority that signs what is approved
    std::string signing_key;
    // Of HorizontalPodAutoscalers; the names are kube-controller-manager's.
    std::string autoscaler_sync_period = "15s";
    std::string autoscaler_downscale_stabilization = "5m0s";
    std::string autoscaler_cpu_initialization_period = "5m0s";
    std::string autoscaler_initial_readiness_delay = "30s";
    double autoscaler_tolerance = 0.1;
    // Ranges of addresses for the pods of each node.
    bool allocate_node_cidrs = false;
    std::vector<std::string> cluster_cidrs;
    int node_mask_v4 = 24;
    int node_mask_v6 = 64;

    // Where the API is when it is not in this process.
    std::string api_endpoint;
    std::int64_t lease_seconds = 15;
    std::int64_t renew_seconds = 10;
    std::int64_t retry_seconds = 2;
    std::int64_t node_grace_seconds = 40;
    std::string scheduler_config;  // a KubeSchedulerConfiguration; "": the default one

    // What the members' port shows and wants, and what a member shows there.
    TlsFiles peer_files() const;

    // Hollow nodes
    int count = 1;
    std::string node_prefix = "hollow-node-";
    std::int64_t start_delay_ms = 500;
    std::string kubelet_address;  // a loopback address for each node when empty
    std::string logs_file;
    std::string exec_file;
    std::string port_forward_to;      // a port of this host, or a file
    std::vector<std::string> stages;  // files of KWOK's
};

// Which groups of flags a command has.
struct FlagGroups {
    bool store = false;
    bool store_client = false;
    bool api = false;
    bool api_client = false;
    bool election = false;
    bool controllers = false;
    bool hollow = false;
};
void add_flags(CLI::App& app, Config& config, FlagGroups groups);

// Checks that need more than one flag: addresses, files, that --insecure stays on loopback. Names
// the flag.
base::Status validate(const Config& config, FlagGroups groups);

// What follows from other flags: the limits of TLS, certificates of its own, and the address that
// others are told where the one to listen on is all of them. To be called once, before validate().
// Unavailable when this host has no address but loopback's, or files cannot be written.
base::Status complete(Config* config, FlagGroups groups);

// By which others reach the etcd v3 API.
std::string client_url(const Config& config);

// --host-dir, and how long what is made there lasts; InvalidArgument names the flag.
hosts::HostFiles host_files(const Config& config);
base::Result<hosts::Lifetimes> lifetimes(const Config& config);

// When --snapshot-schedule wants a snapshot next, after a time; never: nullopt. InvalidArgument
// names the flag.
using Times = std::function<std::optional<std::chrono::system_clock::time_point>(
    std::chrono::system_clock::time_point)>;
base::Result<Times> snapshot_times(const Config& config);

// "5m", "1h30m", "0s". InvalidArgument names the flag.
base::Result<base::Millis> parse_duration(const char* flag, const std::string& text);

// True for 127.0.0.0/8, ::1 and "localhost".
bool is_loopback(const std::string& host);

// --audit-…, by kube-apiserver's names.
void add_audit_flags(CLI::App& app, Config& config);

}  // namespace tools
