#include "tools/coxswain/store_config.h"

#include <fmt/format.h>

#include "base/schedule.h"
#include "hosts/keys/api_names.h"
#include "hosts/balancer/haproxy.h"
#include "net/http.h"
#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

namespace {

void add_peer_tls_flags(CLI::App& app, StoreConfig& c) {
    flag(app, "peer-trusted-ca-file", c.peer_tls.ca,
         "CA file (PEM) that verifies peer certificates. Default: --ca-file.");
    flag(app, "peer-cert-file", c.peer_tls.certificate,
         "Certificate (PEM) that this member presents to its peers. Default: --cert-file.");
    flag(app, "peer-key-file", c.peer_tls.key, "Private key (PEM) for --peer-cert-file.");
    flag(app, "peer-client-cert-file", c.peer_tls.client_certificate,
         "Client certificate (PEM) for outgoing peer connections. Default: --peer-cert-file.");
    flag(app, "peer-client-key-file", c.peer_tls.client_key,
         "Private key (PEM) for --peer-client-cert-file.");
    flag(app, "peer-crl-file", c.peer_crl,
         "Certificate revocation list (CRL) for peer certificates.");
    flag(app, "peer-cert-allowed-cn", c.peer_allowed_cn,
         "Accept only peer certificates that have one of these common names.")
        ->delimiter(',');
    flag(app, "client-crl-file", c.client_crl,
         "Certificate revocation list (CRL) for the certificates of datastore clients.");
    toggle(app, "auto-tls", c.auto_tls,
           "Generate a CA and certificates in the data directory. Only a single-member cluster can "
           "use this flag.");
}

void add_service_flags(CLI::App& app, StoreConfig& c) {
    flag(app, "listen-metrics-urls", c.listen_metrics,
         "Additional URLs that serve only /metrics and the health checks. http:// URLs require no "
         "client certificate.")
        ->delimiter(',');
    flag(app, "watch-progress-notify-interval", c.progress_interval,
         "Interval between progress notifications on idle watches that request them, as a "
         "duration.");
    flag(app, "auth-token", c.auth_token,
         "Type of the datastore's authentication tokens: simple, or "
         "jwt,pub-key=FILE,priv-key=FILE,sign-method=RS256,ttl=5m.");
    flag(app, "auth-token-ttl", c.auth_token_ttl,
         "Lifetime of a simple token after its last use, in seconds.")
        ->check(CLI::Range(1, 1'000'000'000));
    flag(app, "snapshot-schedule", c.snapshot_schedule,
         "Schedule on which this member saves snapshots: a cron expression in UTC, such as \"0 "
         "*/12 * * *\", or an interval, such as 12h.");
    flag(app, "snapshot-dir", c.snapshot_dir,
         "Directory for scheduled snapshots. Default: the directory snapshots next to --data-dir.");
    flag(app, "snapshot-keep", c.snapshot_keep,
         "Number of scheduled snapshots to keep. Older ones are deleted.")
        ->check(CLI::Range(1, 100000));
    flag(app, "snapshot-s3-url", c.snapshot_s3.url,
         "Bucket and prefix to which scheduled snapshots are uploaded, as s3://BUCKET/PREFIX.");
    for (const S3Flag& s3 : kS3Flags)
        flag(app, s3.name, c.snapshot_s3.*s3.value, s3.help);
    flag(app, "snapshot-s3-keep", c.snapshot_s3_keep,
         "Number of this member's snapshots to keep in the bucket. Older ones are deleted.")
        ->check(CLI::Range(1, 100000));
    flag(app, "vip", c.vip,
         "Virtual IP address of the API. If config.yaml sets it, coxctl start runs HAProxy and "
         "keepalived for it on this node.");
    flag(app, "vip-router-id", c.vip_router_id,
         "VRRP router ID of --vip, unique on the network segment. 0 means the address's last byte.")
        ->check(CLI::Range(0, 255));
    flag(app, "vip-patience", c.vip_patience,
         "Time after which the HAProxy of --vip gives up on an API server that does not respond, as "
         "for coxctl haproxy-config --patience. Default: 540ms.");
    flag(app, "bcrypt-cost", c.bcrypt_cost,
         "Cost factor of bcrypt for datastore passwords. Each increment doubles the hashing time.")
        ->check(CLI::Range(4, 15));
    flag(app, "trusted-ca-file", c.trusted_ca,
         "Additional CA file (PEM) for datastore clients. Its certificates are not accepted from "
         "peers.");
    toggle(app, "client-cert-auth", c.client_cert_auth,
           "Require a certificate from datastore clients. If false, a client without a certificate "
           "is anonymous unless it logs in with a password.");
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
    bool found = c.initial_cluster.empty();
    for (const auto& member : c.initial_cluster) {
        const auto equals = member.find('=');
        if (equals == std::string::npos || equals == 0)
            return base::invalid_argument("--initial-cluster: \"" + member +
                                          "\" must have the form name=URL");
        auto url = net::Endpoint::parse(member.substr(equals + 1));
        if (!url) return base::invalid_argument("--initial-cluster: " + url.error().message);
        found = found || member.substr(0, equals) == name;
    }
    if (!found)
        return base::invalid_argument("--initial-cluster does not include this member, " + name);
    return {};
}

}  // namespace

void add_flags(CLI::App& app, StoreConfig& c) {
    flag(app, "data-dir", c.data_dir, "Directory for the Raft log and the database.");
    app.add_flag("--unsafe-no-fsync", c.without_fsync,
                 "Disable fsync. Writes survive a process crash but not a power loss. Use it only "
                 "for tests.")
        ->envname("COXSWAIN_UNSAFE_NO_FSYNC");
    flag(app, "cluster-token", c.cluster_token,
         "Token that identifies the cluster. Members with different tokens reject each other.");
    flag(app, "initial-cluster", c.initial_cluster,
         "Name and peer URL of every member, each as name=https://host:port. It is used only on "
         "the first start. Default: a single-member cluster.")
        ->delimiter(',');
    flag(app, "join", c.join,
         "Client URLs of a running cluster to join. First add this member's peer URL with coxctl "
         "member add.")
        ->delimiter(',');
    flag(app, "join-user", c.join_user,
         "Credentials for --join, as name:password. They are required if that cluster has "
         "authentication enabled and does not use TLS.");
    flag(app, "advertise-peer", c.advertise_peer,
         "URL at which the other members reach this one. Default: derived from --listen-peer.");
    flag(app, "quota-backend-bytes", c.settings.quota_bytes,
         "Maximum size of the database in bytes. Above it, the NOSPACE alarm blocks writes. 0 "
         "means no limit.")
        ->check(CLI::NonNegativeNumber);
    flag(app, "auto-compaction-mode", c.auto_compaction_mode,
         "Unit of --auto-compaction-retention: periodic (time) or revision (number of revisions).");
    flag(app, "auto-compaction-retention", c.auto_compaction_retention,
         "History that automatic compaction keeps: hours or a duration such as 30m in periodic "
         "mode, a number of revisions in revision mode. 0 disables it.");
    flag(app, "max-txn-ops", c.settings.max_txn_ops,
         "Maximum number of operations in a transaction.")
        ->check(CLI::Range(1, 100000));
    flag(app, "max-request-bytes", c.settings.max_request_bytes,
         "Maximum size of a request in bytes. Values above 63 MiB count as 63 MiB.")
        ->check(CLI::Range(std::int64_t{1}, std::int64_t{UINT32_MAX}));
    flag(app, "listen-peer", c.listen_peer, "Address (host:port) on which to listen for peers.");
    flag(app, "listen-client", c.listen_client,
         "Addresses (host:port) on which to serve the etcd v3 API.")
        ->delimiter(',');
    flag(app, "advertise-client", c.advertise_client,
         "URL at which clients reach this member's etcd v3 API. Default: derived from "
         "--listen-client.");
    flag(app, "heartbeat-ms", c.settings.heartbeat_ms,
         "Interval between the Raft leader's heartbeats, in milliseconds.")
        ->check(CLI::Range(10, 5000));
    flag(app, "election-ms", c.settings.election_ms,
         "Minimum Raft election timeout, in milliseconds. The actual timeout is random, up to "
         "twice this value.")
        ->check(CLI::Range(50, 50000));
    flag(app, "leader-priority", c.leader_priority,
         "Leadership priority. Leadership moves to the up-to-date member with the highest "
         "priority.");
    flag(app, "read-mode", c.read_mode,
         "How linearizable reads are confirmed. With \"index\", the leader contacts a quorum. With "
         "\"lease\", it responds alone while its lease is valid, which requires bounded clock "
         "drift. Use the same mode on all members.")
        ->check(CLI::IsMember({"index", "lease"}));
    flag(app, "max-learners", c.settings.max_learners,
         "Maximum number of learners (non-voting members).")
        ->check(CLI::Range(0, 100));
    flag(app, "lease-checkpoint-interval", c.settings.lease_checkpoint_seconds,
         "Interval at which the remaining TTLs of long leases are checkpointed for the next "
         "leader, in seconds. 0 disables checkpoints.")
        ->check(CLI::Range(0, 1000000));
    // Hidden: only coxctl migrate sets these.
    flag(app, "migration-etcd-server", c.etcd_server, "")->group("");
    flag(app, "migration-etcd-cafile", c.etcd_tls.ca, "")->group("");
    flag(app, "migration-etcd-certfile", c.etcd_tls.certificate, "")->group("");
    flag(app, "migration-etcd-keyfile", c.etcd_tls.key, "")->group("");
    add_service_flags(app, c);
    add_peer_tls_flags(app, c);
}

base::Status check(const StoreConfig& c, const std::string& name, bool insecure) {
    if (!insecure) TRY_VOID(check_store_files(c));
    if (const auto times = snapshot_times(c); !times) return times.error();
    if (!c.vip.empty() && hosts::canonical_ip(c.vip).empty())
        return base::invalid_argument("--vip " + c.vip + ": expected an IP address");
    if (!c.vip_patience.empty()) TRY_VOID(parse_patience("--vip-patience", c.vip_patience));
    if (!c.snapshot_s3.url.empty()) {
        TRY_VOID(S3Bucket::open(c.snapshot_s3));
        if (c.snapshot_schedule.empty())
            return base::invalid_argument("--snapshot-s3-url requires --snapshot-schedule");
    }
    TRY(const base::Millis progress,
        base::parse_duration("--watch-progress-notify-interval", c.progress_interval));
    if (progress <= progress.zero())
        return base::invalid_argument("--watch-progress-notify-interval must be greater than 0");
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

base::Result<Times> snapshot_times(const StoreConfig& c) {
    constexpr const char* kFlag = "--snapshot-schedule";
    if (c.snapshot_schedule.empty()) return Times([](auto) { return std::nullopt; });
    if (const auto often = base::parse_duration(kFlag, c.snapshot_schedule)) {
        if (*often < base::Millis(1000))
            return base::invalid_argument(std::string(kFlag) + " must be at least 1s");
        return Times([every = *often](auto time) { return std::optional(time + every); });
    }
    auto schedule = base::Schedule::parse(c.snapshot_schedule);
    if (!schedule) return schedule.error().with_context(kFlag);
    return Times([s = *schedule](auto time) { return s.next(time); });
}

}  // namespace tools
