// The flags of `coxswain`, its environment variables and its configuration file.

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include <CLI/CLI.hpp>

#include "tools/config.h"

namespace tools {

namespace {

// Lets CLI11 read a flat YAML mapping whose keys are the long flags' names.
class YamlConfig : public CLI::Config {
  public:
    std::string to_config(const CLI::App*, bool, bool, std::string) const override { return {}; }
    std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
        std::vector<CLI::ConfigItem> out;
        YAML::Node root;
        try {
            root = YAML::Load(input);
        } catch (const YAML::Exception& e) {
            throw CLI::ConfigError(std::string("the configuration file is no YAML: ") + e.what());
        }
        if (root.IsNull()) return out;
        if (!root.IsMap())
            throw CLI::ConfigError(
                "the configuration file is not a mapping of flag names to values");
        for (const auto& entry : root) {
            CLI::ConfigItem item;
            item.name = entry.first.as<std::string>();
            if (entry.second.IsSequence())
                for (const auto& value : entry.second)
                    item.inputs.push_back(value.as<std::string>());
            else if (entry.second.IsScalar())
                item.inputs.push_back(entry.second.as<std::string>());
            else
                throw CLI::ConfigError("the configuration key " + item.name +
                                       " has neither a value nor a list");
            out.push_back(std::move(item));
        }
        return out;
    }
};

// --data-dir → COXSWAIN_DATA_DIR, too.
template <class T>
CLI::Option* flag(CLI::App& app, const std::string& name, T& value, const std::string& help) {
    std::string variable = "COXSWAIN_" + name;
    for (auto& c : variable)
        c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
    return app.add_option("--" + name, value, help)->envname(variable)->capture_default_str();
}
CLI::Option* toggle(CLI::App& app, const std::string& name, bool& value, const std::string& help) {
    std::string variable = "COXSWAIN_" + name;
    for (auto& c : variable)
        c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
    return app.add_flag("--" + name + ",!--no-" + name, value, help)->envname(variable);
}

void add_token_flags(CLI::App& app, Config& c) {
    flag(app, "service-account-issuer", c.service_account_issuers,
         "who signs the tokens of service accounts, a URL; of several, the first one, and all are "
         "believed");
    flag(app, "service-account-signing-key-file", c.service_account_signing_key,
         "PEM: the private key, RSA or EC, that signs them");
    flag(app, "service-account-key-file", c.service_account_keys,
         "PEM: keys that they may be signed with; default: the signing key");
    flag(app, "api-audiences", c.api_audiences,
         "whom a token must be for to be taken here; default: the issuers")
        ->delimiter(',');
    flag(app, "service-account-jwks-uri", c.service_account_jwks_uri,
         "where others find the public keys; default: /openid/v1/jwks of this server");
    flag(app, "service-account-max-token-expiration", c.service_account_max_expiration,
         "longest life of a token, such as 24h; 0s: no limit");
    toggle(app, "service-account-extend-token-expiration", c.service_account_extend_expiration,
           "tokens that pods have by default hold a year, for clients that read them once");
}

void add_kubelet_flags(CLI::App& app, Config& c) {
    flag(app, "kubelet-client-certificate", c.kubelet_certificate,
         "PEM: what this server shows to kubelets, for logs, exec and the like; default: "
         "--client-cert-file or --cert-file");
    flag(app, "kubelet-client-key", c.kubelet_key, "PEM: its private key");
    flag(app, "kubelet-certificate-authority", c.kubelet_ca,
         "PEM: who signed the kubelets' certificates; default: they are not checked");
    flag(app, "kubelet-preferred-address-types", c.kubelet_address_types,
         "by which of a node's addresses its kubelet is reached, the best first; default: "
         "InternalIP,ExternalIP,Hostname,InternalDNS,ExternalDNS")
        ->delimiter(',')
        ->check(
            CLI::IsMember({"InternalIP", "ExternalIP", "Hostname", "InternalDNS", "ExternalDNS"}));
}

void add_hollow_flags(CLI::App& app, Config& c) {
    flag(app, "count", c.count, "how many nodes")->check(CLI::Range(1, 100000));
    flag(app, "name-prefix", c.node_prefix, "nodes are called <prefix>0, <prefix>1, …");
    flag(app, "start-delay-ms", c.start_delay_ms, "from a pod's binding until it runs")
        ->check(CLI::Range(0, 3600000));
    flag(app, "kubelet-address", c.kubelet_address,
         "IP address of this host on which the nodes' kubelets listen; default: a loopback address "
         "for each");
    flag(app, "logs-file", c.logs_file, "what kubectl logs shows of every container");
    flag(app, "exec-file", c.exec_file, "what every command in a container says, and attach shows");
    flag(app, "port-forward-to", c.port_forward_to,
         "where ports of pods lead: a port of this host, or a file that is sent");
    flag(app, "stages", c.stages,
         "files of KWOK's kind Stage, which say what becomes of pods and nodes, and when")
        ->delimiter(',');
}

void add_autoscaler_flags(CLI::App& app, Config& c) {
    flag(app, "horizontal-pod-autoscaler-sync-period", c.autoscaler_sync_period,
         "how often autoscalers look at their metrics");
    flag(app, "horizontal-pod-autoscaler-tolerance", c.autoscaler_tolerance,
         "how far a metric may be from its target, as a share of it, before pods are added or go")
        ->check(CLI::Range(0.0, 10.0));
    flag(app, "horizontal-pod-autoscaler-downscale-stabilization",
         c.autoscaler_downscale_stabilization,
         "how long fewer pods must be enough before some go, where an autoscaler does not say");
    flag(app, "horizontal-pod-autoscaler-cpu-initialization-period",
         c.autoscaler_cpu_initialization_period,
         "how long after its start a pod's use of the CPU counts only while it is ready");
    flag(app, "horizontal-pod-autoscaler-initial-readiness-delay",
         c.autoscaler_initial_readiness_delay,
         "a pod that became unready so soon after its start was never ready");
}

void add_node_range_flags(CLI::App& app, Config& c) {
    toggle(app, "allocate-node-cidrs", c.allocate_node_cidrs,
           "each node gets a block of --cluster-cidr for its pods, in spec.podCIDRs");
    flag(app, "cluster-cidr", c.cluster_cidrs,
         "the addresses of all pods: a range, or one of IPv4 and one of IPv6")
        ->delimiter(',');
    flag(app, "node-cidr-mask-size-ipv4", c.node_mask_v4, "of a node's block")
        ->check(CLI::Range(1, 32));
    flag(app, "node-cidr-mask-size-ipv6", c.node_mask_v6, "of a node's block")
        ->check(CLI::Range(1, 128));
}

// Certificates by what they are for, and what TLS may be; the names are etcd's.
void add_tls_flags(CLI::App& app, Config& c) {
    flag(app, "client-cert-file", c.tls.client_certificate,
         "PEM: what this process shows as a client, to members, the store and the API; default: "
         "--cert-file");
    flag(app, "client-key-file", c.tls.client_key, "PEM: its private key");
    flag(app, "cipher-suites", c.cipher_suites,
         "IANA's names, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256; default: OpenSSL's choice")
        ->delimiter(',');
    flag(app, "tls-min-version", c.tls_min_version, "TLS1.2 or TLS1.3")
        ->check(CLI::IsMember({"TLS1.2", "TLS1.3"}));
}

void add_peer_tls_flags(CLI::App& app, Config& c) {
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

void add_host_flags(CLI::App& app, Config& c) {
    flag(app, "host-dir", c.host_dir,
         "what coxctl init or join made: the keys and certificates in there are used and renewed");
    flag(app, "certificate-lifetime", c.certificate_lifetime,
         "of certificates in --host-dir; they are renewed when half of it is left");
    flag(app, "authority-lifetime", c.authority_lifetime,
         "of the authorities that sign them; they are replaced when half of it is left");
    toggle(app, "standby", c.standby,
           "only follow the store, and serve nobody: for a member without a vote (coxctl standby)");
}

void add_service_flags(CLI::App& app, Config& c) {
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

void add_store_flags(CLI::App& app, Config& c) {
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
    flag(app, "quota-backend-bytes", c.store.quota_bytes,
         "largest size of the database; above it writes are refused; 0: no limit")
        ->check(CLI::NonNegativeNumber);
    flag(app, "auto-compaction-mode", c.auto_compaction_mode, "periodic or revision");
    flag(app, "auto-compaction-retention", c.auto_compaction_retention,
         "history that stays: hours or a duration (30m), or a number of revisions; 0: all");
    flag(app, "max-txn-ops", c.store.max_txn_ops, "most operations of a transaction")
        ->check(CLI::Range(1, 100000));
    flag(app, "max-request-bytes", c.store.max_request_bytes,
         "largest request; more than 63 MiB counts as that")
        ->check(CLI::Range(std::int64_t{1}, std::int64_t{UINT32_MAX}));
    flag(app, "listen-peer", c.listen_peer, "host:port for the other members");
    flag(app, "listen-client", c.listen_client, "host:port of the etcd v3 API; may be several")
        ->delimiter(',');
    flag(app, "advertise-client", c.advertise_client,
         "URL of the etcd v3 API as others reach it; default: --listen-client");
    flag(app, "heartbeat-ms", c.store.heartbeat_ms, "how often a leader is heard of")
        ->check(CLI::Range(10, 5000));
    flag(app, "election-ms", c.store.election_ms,
         "shortest time without a leader before an election; the longest is twice this")
        ->check(CLI::Range(50, 50000));
    flag(app, "leader-priority", c.leader_priority,
         "the leadership goes to the member with the highest one that keeps up");
    flag(app, "read-mode", c.read_mode,
         "linearizable reads: index (the leader asks a majority) or lease (it answers alone "
         "while its lease holds; needs clocks that run alike); the same on all members")
        ->check(CLI::IsMember({"index", "lease"}));
    flag(app, "max-learners", c.store.max_learners, "most members without a vote at one time")
        ->check(CLI::Range(0, 100));
    flag(app, "lease-checkpoint-interval", c.store.lease_checkpoint_seconds,
         "seconds between notes of what is left of longer leases, for the next leader; 0: none")
        ->check(CLI::Range(0, 1000000));
    add_service_flags(app, c);
    add_peer_tls_flags(app, c);
}

void add_api_flags(CLI::App& app, Config& c) {
    flag(app, "listen-api", c.listen_api, "host:port of the Kubernetes API");
    flag(app, "advertise-address", c.advertise_address,
         "IP address of the API in the endpoints of the service kubernetes; default: "
         "--listen-api's");
    flag(app, "client-ca-file", c.client_ca,
         "PEM: who else signed certificates of the API's users; these do not open the store");
    flag(app, "token-auth-file", c.token_file, "lines of token,user,uid,\"group1,group2\"");
    add_audit_flags(app, c);
    toggle(app, "anonymous-auth", c.anonymous,
           "requests without credentials are system:anonymous; off: they are refused");
    flag(app, "enable-admission-plugins", c.enabled_admission,
         "optional plug-ins to add, by upstream's names")
        ->delimiter(',');
    flag(app, "disable-admission-plugins", c.disabled_admission,
         "upstream's names, such as LimitRanger; without controllers, pods need ServiceAccount "
         "to be off")
        ->delimiter(',');
    flag(app, "service-cluster-ip-range", c.service_range,
         "IPv4 network of the services' addresses; counts when a cluster begins, later its "
         "ServiceCIDRs do");
    flag(app, "etcd-compaction-interval", c.compaction_interval,
         "how often what is older than this goes from the store's history; 0: never");
    add_kubelet_flags(app, c);
    add_token_flags(app, c);
}

void add_controllers_flags(CLI::App& app, Config& c) {
    flag(app, "service-account-private-key-file", c.service_account_private_key,
         "PEM: the key that signs the tokens in secrets of service accounts; default: "
         "--service-account-signing-key-file");
    flag(app, "root-ca-file", c.root_ca,
         "PEM: the authority by which pods know the API server; default: --ca-file");
    flag(app, "cluster-signing-cert-file", c.signing_certificate,
         "PEM: the authority that signs approved CertificateSigningRequests; the API has to "
         "know it by --client-ca-file");
    flag(app, "cluster-signing-key-file", c.signing_key, "PEM: its private key");
    add_autoscaler_flags(app, c);
    add_node_range_flags(app, c);
}

void add_election_flags(CLI::App& app, Config& c) {
    flag(app, "leader-elect-lease-seconds", c.lease_seconds,
         "how long a lost leader holds the others back")
        ->check(CLI::Range(2, 3600));
    flag(app, "leader-elect-renew-seconds", c.renew_seconds,
         "how long a leader tries to renew before it gives up")
        ->check(CLI::Range(1, 3600));
    flag(app, "leader-elect-retry-seconds", c.retry_seconds, "pause between attempts")
        ->check(CLI::Range(1, 3600));
    flag(app, "node-grace-seconds", c.node_grace_seconds,
         "how long a node may be silent before it counts as lost")
        ->check(CLI::Range(1, 86400));
    flag(app, "scheduler-config", c.scheduler_config,
         "a file with the scheduler's profiles: a KubeSchedulerConfiguration");
}

}  // namespace

void add_flags(CLI::App& app, Config& c, FlagGroups groups) {
    app.set_config("--config", "",
                   "YAML file with any of these flags, without the dashes in front");
    app.config_formatter(std::make_shared<YamlConfig>());
    app.allow_config_extras(CLI::config_extras_mode::error);
    flag(app, "log-level", c.log_level, "debug, info, warn, error or off")
        ->check(CLI::IsMember({"debug", "info", "warn", "error", "off"}));
    toggle(app, "insecure", c.insecure,
           "clear text and no authentication, on loopback addresses only: for benchmarks");
    flag(app, "ca-file", c.tls.ca,
         "PEM: the authority that signed the certificates of peers and clients");
    flag(app, "cert-file", c.tls.certificate,
         "PEM: this process's certificate, as a server and as a client");
    flag(app, "key-file", c.tls.key, "PEM: its private key");
    add_tls_flags(app, c);
    flag(app, "name", c.name, "this member's name; the identity in elections");
    if (groups.store) add_store_flags(app, c);
    if (groups.store && groups.api) add_host_flags(app, c);
    if (groups.store || groups.api)
        flag(app, "shutdown-delay-duration", c.shutdown_delay,
             "how long a process that is to stop still serves, while its health checks send "
             "clients elsewhere");
    if (groups.store_client)
        flag(app, "store", c.store_endpoints,
             "host:port of the store's members (Coxswain or etcd); http:// in front: in clear text")
            ->delimiter(',')
            ->required();
    if (groups.api) add_api_flags(app, c);
    if (groups.controllers) add_controllers_flags(app, c);
    if (groups.api_client)
        flag(app, "server", c.api_endpoint, "URL of the Kubernetes API")->required();
    if (groups.election) add_election_flags(app, c);
    if (groups.hollow) add_hollow_flags(app, c);
}

void add_audit_flags(CLI::App& app, Config& config) {
    auto& audit = config.audit;
    flag(app, "audit-policy-file", audit.policy_file,
         "a Policy of audit.k8s.io/v1: which requests are logged");
    flag(app, "audit-log-path", audit.path,
         "the file that they are logged to; - is standard output");
    flag(app, "audit-log-maxsize", audit.max_size_mib,
         "MiB at which a new file is begun; 0: never");
    flag(app, "audit-log-maxbackup", audit.max_backups, "how many full files are kept; 0: all");
    flag(app, "audit-log-maxage", audit.max_age_days, "how many days they are kept; 0: for ever");
}

}  // namespace tools
