#include "tools/coxswain/store_config.h"

#include <fmt/format.h>

#include "base/schedule.h"
#include "net/http.h"
#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

namespace {

void add_peer_tls_flags(CLI::App& app, StoreConfig& c) {
    flag(app, "peer-trusted-ca-file", c.peer_tls.ca,
         "PEM: the authority of the members' certificates among themselves; default: --ca-file");
    flag(app, "peer-cert-file", c.peer_tls.certificate,
         "PEM: this member's certificate towards the others; default: --cert-file");
    flag(app, "peer-key-file", c.peer_tls.key, "PEM: its private key");
    flag(app, "peer-client-cert-file", c.peer_tls.client_certificate,
         "PEM: what it shows when it dials them; default: --peer-cert-file");
    flag(app, "peer-client-key-file", c.peer_tls.client_key, "PEM: its private key");
    flag(app, "peer-crl-file", c.peer_crl, "certificates that members are refused with, a CRL");
    flag(app, "peer-cert-allowed-cn", c.peer_allowed_cn,
         "only certificates with these common names are members'")
        ->delimiter(',');
    flag(app, "client-crl-file", c.client_crl,
         "certificates that the store's clients are refused with, a CRL");
    toggle(app, "auto-tls", c.auto_tls,
           "a member alone makes an authority and certificates of its own, in the data directory");
}

void add_service_flags(CLI::App& app, StoreConfig& c) {
    flag(app, "listen-metrics-urls", c.listen_metrics,
         "URLs for /metrics and health checks alone; those with http:// want no certificate")
        ->delimiter(',');
    flag(app, "watch-progress-notify-interval", c.progress_interval,
         "how often watches that ask for it are told that nothing happened");
    flag(app, "auth-token", c.auth_token,
         "tokens of the store's users: simple, or "
         "jwt,pub-key=FILE,priv-key=FILE,sign-method=RS256,ttl=5m");
    flag(app, "auth-token-ttl", c.auth_token_ttl,
         "seconds that a simple token is good for after its last use")
        ->check(CLI::Range(1, 1'000'000'000));
    flag(app, "snapshot-schedule", c.snapshot_schedule,
         "when this member saves a snapshot: a cron expression in UTC (0 */12 * * *) or how often "
         "(12h)");
    flag(app, "snapshot-dir", c.snapshot_dir, "where to; default: snapshots, beside --data-dir");
    flag(app, "snapshot-keep", c.snapshot_keep, "how many stay; the oldest go")
        ->check(CLI::Range(1, 100000));
    flag(app, "bcrypt-cost", c.bcrypt_cost, "of the store's passwords; a step takes twice the time")
        ->check(CLI::Range(4, 15));
    flag(app, "trusted-ca-file", c.trusted_ca,
         "PEM: who else signed certificates of the store's clients; these are no members'");
    toggle(app, "client-cert-auth", c.client_cert_auth,
           "the store's clients must show a certificate; off: who shows none is nobody, or who "
           "the password says");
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
            return base::invalid_argument("--initial-cluster: \"" + member + "\" is not name=URL");
        auto url = net::Endpoint::parse(member.substr(equals + 1));
        if (!url) return base::invalid_argument("--initial-cluster: " + url.error().message);
        found = found || member.substr(0, equals) == name;
    }
    if (!found)
        return base::invalid_argument("--initial-cluster does not name this member, " + name);
    return {};
}

}  // namespace

void add_flags(CLI::App& app, StoreConfig& c) {
    flag(app, "data-dir", c.data_dir, "directory of the log and the database");
    app.add_flag("--unsafe-no-fsync", c.without_fsync,
                 "never wait for the disk: what was written outlives the process, but not the "
                 "machine; for tests")
        ->envname("COXSWAIN_UNSAFE_NO_FSYNC");
    flag(app, "cluster-token", c.cluster_token, "clusters with different tokens refuse each other");
    flag(app, "initial-cluster", c.initial_cluster,
         "name=https://host:port of every member at the very first start; none: this member "
         "alone")
        ->delimiter(',');
    flag(app, "join", c.join,
         "client URLs of a running cluster that has this member's peer URL (coxctl member add)")
        ->delimiter(',');
    flag(app, "join-user", c.join_user,
         "name:password of a user of that cluster, where users are checked and there is no TLS");
    flag(app, "advertise-peer", c.advertise_peer,
         "URL of this member as the other members reach it; default: --listen-peer");
    flag(app, "quota-backend-bytes", c.settings.quota_bytes,
         "largest size of the database; above it writes are refused; 0: no limit")
        ->check(CLI::NonNegativeNumber);
    flag(app, "auto-compaction-mode", c.auto_compaction_mode, "periodic or revision");
    flag(app, "auto-compaction-retention", c.auto_compaction_retention,
         "history that stays: hours or a duration (30m), or a number of revisions; 0: all");
    flag(app, "max-txn-ops", c.settings.max_txn_ops, "most operations of a transaction")
        ->check(CLI::Range(1, 100000));
    flag(app, "max-request-bytes", c.settings.max_request_bytes,
         "largest request; more than 63 MiB counts as that")
        ->check(CLI::Range(std::int64_t{1}, std::int64_t{UINT32_MAX}));
    flag(app, "listen-peer", c.listen_peer, "host:port for the other members");
    flag(app, "listen-client", c.listen_client, "host:port of the etcd v3 API; may be several")
        ->delimiter(',');
    flag(app, "advertise-client", c.advertise_client,
         "URL of the etcd v3 API as others reach it; default: --listen-client");
    flag(app, "heartbeat-ms", c.settings.heartbeat_ms, "how often a leader is heard of")
        ->check(CLI::Range(10, 5000));
    flag(app, "election-ms", c.settings.election_ms,
         "shortest time without a leader before an election; the longest is twice this")
        ->check(CLI::Range(50, 50000));
    flag(app, "leader-priority", c.leader_priority,
         "the leadership goes to the member with the highest one that keeps up");
    flag(app, "read-mode", c.read_mode,
         "linearizable reads: index (the leader asks a majority) or lease (it answers alone "
         "while its lease holds; needs clocks that run alike); the same on all members")
        ->check(CLI::IsMember({"index", "lease"}));
    flag(app, "max-learners", c.settings.max_learners, "most members without a vote at one time")
        ->check(CLI::Range(0, 100));
    flag(app, "lease-checkpoint-interval", c.settings.lease_checkpoint_seconds,
         "seconds between notes of what is left of longer leases, for the next leader; 0: none")
        ->check(CLI::Range(0, 1000000));
    add_service_flags(app, c);
    add_peer_tls_flags(app, c);
}

base::Status check(const StoreConfig& c, const std::string& name, bool insecure) {
    if (!insecure) TRY_VOID(check_store_files(c));
    if (const auto times = snapshot_times(c); !times) return times.error();
    TRY(const base::Millis progress,
        base::parse_duration("--watch-progress-notify-interval", c.progress_interval));
    if (progress <= progress.zero())
        return base::invalid_argument("--watch-progress-notify-interval must be more than 0");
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
        return base::invalid_argument(
            "--join and --initial-cluster exclude each other: a member joins a cluster or "
            "begins one");
    if (!c.advertise_peer.empty()) TRY_VOID(check_address(c.advertise_peer, "--advertise-peer"));
    return check_initial_cluster(c, name);
}

base::Result<Times> snapshot_times(const StoreConfig& c) {
    constexpr const char* kFlag = "--snapshot-schedule";
    if (c.snapshot_schedule.empty()) return Times([](auto) { return std::nullopt; });
    if (const auto often = base::parse_duration(kFlag, c.snapshot_schedule)) {
        if (*often < base::Millis(1000))
            return base::invalid_argument(std::string(kFlag) + " must be a second at least");
        return Times([every = *often](auto time) { return std::optional(time + every); });
    }
    auto schedule = base::Schedule::parse(c.snapshot_schedule);
    if (!schedule) return schedule.error().with_context(kFlag);
    return Times([s = *schedule](auto time) { return s.next(time); });
}

}  // namespace tools
