#pragma once
// What a member of the store is told.

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "hosts/backup/s3_bucket.h"
#include "kvstore/settings.h"
#include "net/tls_files.h"

namespace CLI {
class App;
}

namespace tools {

// An entry of the log and a frame between members hold 64 MiB; the command around a request is
// small. Larger requests are refused, whatever --max-request-bytes says.
inline constexpr std::int64_t kMaxRequestBytes = std::int64_t{63} << 20;

struct StoreConfig {
    std::string data_dir = "coxswain-data";
    std::string cluster_token = "coxswain";
    // "m1=https://127.0.0.1:2380" each; empty: a cluster of this member alone.
    std::vector<std::string> initial_cluster;
    // The same, for the import of a restored etcd directory. Unlike it, this goes with `join`.
    std::vector<std::string> restored_cluster;
    // Client endpoints of a running cluster that this member was added to.
    std::vector<std::string> join;
    std::string join_user;  // "name:password" of the running cluster's; "": the certificate says it
    std::string advertise_peer;  // URL; from listen_peer when empty
    // During a migration: the etcd member that takes the place of this one.
    std::string etcd_server;
    net::TlsFiles etcd_tls;
    bool without_fsync = false;
    kvstore::Settings settings;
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
    net::TlsFiles peer_tls;
    std::string peer_crl;
    std::vector<std::string> peer_allowed_cn;
    bool auto_tls = false;
    // Snapshots that the member takes of itself: cron, or how often; "": none.
    std::string snapshot_schedule;
    std::string snapshot_dir;  // DATA-DIR/../snapshots when empty
    int snapshot_keep = 5;
    S3Options snapshot_s3;
    int snapshot_s3_keep = 14;
    // `coxctl vip` reads these from config.yaml. The server's certificate includes the VIP.
    std::string vip;
    int vip_router_id = 0;
    std::string vip_patience;
    std::string pod_network;
};

void add_flags(CLI::App& app, StoreConfig& config);
// Of the member `name`. InvalidArgument names the flag.
base::Status check(const StoreConfig& config, const std::string& name, bool insecure);

// When --snapshot-schedule wants a snapshot next, after a time; never: nullopt. InvalidArgument
// names the flag.
using Times = std::function<std::optional<std::chrono::system_clock::time_point>(
    std::chrono::system_clock::time_point)>;
base::Result<Times> snapshot_times(const StoreConfig& config);

}  // namespace tools
