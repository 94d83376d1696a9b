// The settings of a datastore member.

#include "hosts/settings/table.h"

namespace tools {

void declare_datastore(Config& c, SettingGroups& table) {
    using namespace binding;
    using namespace subcommand;
    auto& store = c.store;
    table.add("Datastore membership", kWithStore) = {
        {"data-dir",
         path(store.data_dir),
         "Directory for the Raft log and the database.",
         {.scope = Scope::kHost}},
        {"cluster-token",
         text(store.cluster_token),
         "Token that identifies the cluster. Members with different tokens reject each other.",
         {.scope = Scope::kHost, .is_secret = true}},
        {"initial-cluster",
         list(store.initial_cluster),
         "Name and peer URL of every member, each as name=https://host:port. It is used only on "
         "the first start. Default: a single-member cluster.",
         {.scope = Scope::kHost}},
        {"initial-cluster-state",
         one_of(store.initial_cluster_state, {"new", "existing"}),
         "",
         {.commands = kAsEtcd}},
        {"force-new-cluster",
         toggle(store.force_new_cluster),
         "Make this member the only one of a new cluster, with its data. Use it after the other "
         "members are permanently lost, and then remove it.",
         {.commands = kStore}},
        {"join",
         list(store.join),
         "Client URLs of a running cluster to join. First add this member's peer URL with coxctl "
         "member add.",
         {.scope = Scope::kHost}},
        {"join-user",
         text(store.join_user),
         "Credentials for --join, as name:password. They are required if that cluster has "
         "authentication enabled and does not use TLS.",
         {.scope = Scope::kLocal, .is_secret = true}},
        {"listen-peer",
         text(store.listen_peer, "ADDRESS"),
         "Address (host:port) on which to listen for peers.",
         {.scope = Scope::kHost}},
        {"advertise-peer",
         text(store.advertise_peer, "URL"),
         "URL at which the other members reach this one. Default: derived from --listen-peer.",
         {.scope = Scope::kHost}},
        {"listen-client",
         list(store.listen_client),
         "Addresses (host:port) on which to serve the etcd v3 API.",
         {.scope = Scope::kHost, .needs_item = true}},
        {"advertise-client",
         text(store.advertise_client, "URL"),
         "URL at which clients reach this member's etcd v3 API. Default: derived from "
         "--listen-client.",
         {.scope = Scope::kHost}},
        {"listen-metrics-urls",
         list(store.listen_metrics),
         "Additional URLs that serve only /metrics and the health checks. http:// URLs require no "
         "client certificate.",
         {.scope = Scope::kLocal}},
        {"max-learners", number(store.settings.max_learners, 0, 100),
         "Maximum number of learners (non-voting members)."},
        {"migration-etcd-server", text(store.etcd_server, "URL"), ""},
        {"migration-etcd-cafile", path(store.etcd_tls.ca), ""},
        {"migration-etcd-certfile", path(store.etcd_tls.certificate), ""},
        {"migration-etcd-keyfile", path(store.etcd_tls.key), ""},
    };

    table.add("Raft", kWithStore) = {
        {"heartbeat-ms", number(store.settings.heartbeat_ms, 10, 5000),
         "Interval between the Raft leader's heartbeats, in milliseconds."},
        {"election-ms", number(store.settings.election_ms, 50, 50'000),
         "Minimum Raft election timeout, in milliseconds. The actual timeout is random, up to "
         "twice this value."},
        {"leader-priority",
         number(store.leader_priority),
         "Leadership priority. Leadership moves to the up-to-date member with the highest "
         "priority.",
         {.scope = Scope::kLocal}},
        {"read-mode", one_of(store.read_mode, {"index", "lease"}),
         "How linearizable reads are confirmed. With \"index\", the leader contacts a quorum. With "
         "\"lease\", it responds alone while its lease is valid, which requires bounded clock "
         "drift. Use the same mode on all members."},
        {"unsafe-no-fsync", toggle(store.without_fsync),
         "Disable fsync. Writes survive a process crash but not a power loss. Use it only for "
         "tests."},
    };

    table.add("Datastore limits and history", kWithStore) = {
        {"quota-backend-bytes", size(store.settings.quota_bytes, 0),
         "Maximum size of the database. Above it, the NOSPACE alarm blocks writes. 0 means no "
         "limit."},
        {"max-request-bytes", size(store.settings.max_request_bytes, 1, UINT32_MAX),
         "Maximum size of a request. Values above 63Mi count as 63Mi."},
        {"max-txn-ops", number(store.settings.max_txn_ops, 1, 100'000),
         "Maximum number of operations in a transaction."},
        {"auto-compaction-mode", text(store.auto_compaction_mode),
         "Unit of --auto-compaction-retention: periodic (time) or revision (number of revisions)."},
        {"auto-compaction-retention", text(store.auto_compaction_retention),
         "History that automatic compaction keeps: hours or a duration such as 30m in periodic "
         "mode, a number of revisions in revision mode. 0 disables it."},
        {"lease-checkpoint-interval", number(store.settings.lease_checkpoint_seconds, 0, 1'000'000),
         "Interval at which the remaining TTLs of long leases are checkpointed for the next "
         "leader, in seconds. 0 disables checkpoints."},
        {"watch-progress-notify-interval", duration(store.progress_interval, base::Millis(1)),
         "Interval between progress notifications on idle watches that request them."},
    };

    table.add("Datastore access", kWithStore) = {
        {"trusted-ca-file", path(store.trusted_ca),
         "Additional CA file (PEM) for datastore clients. Its certificates are not accepted from "
         "peers."},
        {"client-cert-auth", toggle(store.client_cert_auth),
         "Require a certificate from datastore clients. If false, a client without a certificate "
         "is anonymous unless it logs in with a password."},
        {"client-crl-file", path(store.client_crl),
         "Certificate revocation list (CRL) for the certificates of datastore clients."},
        {"auth-token",
         text(store.auth_token),
         "Type of the datastore's authentication tokens: simple, or "
         "jwt,pub-key=FILE,priv-key=FILE,sign-method=RS256,ttl=5m.",
         {.is_secret = true}},
        {"auth-token-ttl", number(store.auth_token_ttl, 1, 1'000'000'000),
         "Lifetime of a simple token after its last use, in seconds."},
        {"bcrypt-cost", number(store.bcrypt_cost, 4, 15),
         "Cost factor of bcrypt for datastore passwords. Each increment doubles the hashing time."},
        {"auto-tls", toggle(store.auto_tls),
         "Generate a CA and certificates in the data directory. Only a single-member cluster can "
         "use this flag."},
        {"peer-auto-tls", toggle(store.peer_auto_tls), "", {.commands = kAsEtcd}},
        {"peer-trusted-ca-file", path(store.peer_tls.ca),
         "CA file (PEM) that verifies peer certificates. Default: --ca-file."},
        {"peer-cert-file",
         path(store.peer_tls.certificate),
         "Certificate (PEM) that this member presents to its peers. Default: --cert-file.",
         {.content = Content::kCertificate}},
        {"peer-key-file", path(store.peer_tls.key), "Private key (PEM) for --peer-cert-file."},
        {"peer-client-cert-file", path(store.peer_tls.client_certificate),
         "Client certificate (PEM) for outgoing peer connections. Default: --peer-cert-file."},
        {"peer-client-key-file", path(store.peer_tls.client_key),
         "Private key (PEM) for --peer-client-cert-file."},
        {"peer-crl-file", path(store.peer_crl),
         "Certificate revocation list (CRL) for peer certificates."},
        {"peer-cert-allowed-cn", list(store.peer_allowed_cn),
         "Accept only peer certificates that have one of these common names."},
    };

    auto& settings = table.add("Scheduled snapshots", kWithStore) = {
        {"snapshot-schedule", text(store.snapshot_schedule),
         "Schedule on which this member saves snapshots: a cron expression in UTC, such as \"0 "
         "*/12 * * *\", or an interval, such as 12h."},
        {"snapshot-dir",
         path(store.snapshot_dir),
         "Directory for scheduled snapshots. Default: the directory snapshots next to --data-dir.",
         {.scope = Scope::kLocal}},
        {"snapshot-keep", number(store.snapshot_keep, 1, 100'000),
         "Number of this cluster's scheduled snapshots to keep. Older ones are deleted."},
        {"snapshot-s3-url", text(store.snapshot_s3.url),
         "Bucket and prefix to which scheduled snapshots are uploaded, as s3://BUCKET/PREFIX."},
        {"snapshot-s3-keep", number(store.snapshot_s3_keep, 1, 100'000),
         "Number of this member's snapshots to keep in the bucket. Older ones are deleted."},
    };
    for (const S3Flag& s3 : kS3Flags)
        settings.push_back({s3.name, text(store.snapshot_s3.*s3.value, s3.type), s3.help});
}

}  // namespace tools
