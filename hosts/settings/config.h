#pragma once
// Config: the typed values of all settings of `coxswain`, which coxctl reads too. A field's
// initializer is the default of its setting, and table.h declares the rest.

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "api/address_range.h"
#include "api/client/election_defaults.h"
#include "api/release.h"
#include "apiserver/admission/options.h"
#include "apiserver/audit/options.h"
#include "apiserver/auth/options.h"
#include "apiserver/defaults.h"
#include "apiserver/encryption/options.h"
#include "apiserver/flow/options.h"
#include "controllers/settings.h"
#include "hosts/keys/keyring.h"
#include "hosts/settings/role_serving.h"
#include "hosts/settings/s3_options.h"
#include "kvstore/settings.h"
#include "net/tls_files.h"

namespace tools {

// Of HAProxy, with an API server that does not respond.
inline constexpr base::Millis kDefaultPatience{540}, kLeastPatience{30};

struct StoreConfig {
    std::string data_dir = "coxswain-data";
    std::string cluster_token = "coxswain";
    // "m1=https://127.0.0.1:2380" each; empty: a cluster of this member alone.
    std::vector<std::string> initial_cluster;
    // The same, for the import of a restored etcd directory. Unlike it, this goes with `join`.
    std::vector<std::string> restored_cluster;
    std::string initial_cluster_state;  // etcd's flag
    // Client endpoints of a running cluster that this member was added to.
    std::vector<std::string> join;
    // Their peer URLs, under etcd's name.
    std::vector<std::string> join_peers;
    bool force_new_cluster = false;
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
    int bcrypt_cost = kvstore::kDefaultBcryptCost;
    base::Millis progress_interval = kvstore::kDefaultProgressInterval;
    // For the members' port, where it has certificates of its own.
    net::TlsFiles peer_tls;
    std::string peer_crl;
    std::vector<std::string> peer_allowed_cn;
    bool auto_tls = false;
    bool peer_auto_tls = false;  // etcd's flag: peers are encrypted, and not authenticated
    // Snapshots that the member takes of itself: cron, or how often; "": none.
    std::string snapshot_schedule;
    std::string snapshot_dir;  // DATA-DIR/../snapshots when empty
    int snapshot_keep = 5;
    S3Options snapshot_s3;
    int snapshot_s3_keep = 14;
    // `coxctl vip` reads these from config.yaml. The server's certificate includes the VIP.
    std::string vip;
    int vip_router_id = 0;
    base::Millis vip_patience = kDefaultPatience;
    std::string pod_network;
    std::vector<std::string> node_port_addresses;
};

// What the specification says about coxctl's workers, beside StoreConfig::pod_network, and about
// the objects to keep applied.
struct WorkersConfig {
    bool balances_services = false;
    bool enforces_network_policy = false;
    std::string registries;  // a path
    std::string registry_proxy;
    std::vector<std::string> registry_no_proxy;
    std::vector<std::string> manifests;  // paths
};

struct ApiConfig {
    std::string listen_api = "127.0.0.1:6443";
    std::string advertise_address;  // from listen_api when empty
    std::string endpoint_reconciler = "lease";
    std::string token_file;
    std::string client_ca;  // of users who have nothing to do with the store
    bool anonymous = apiserver::kAllowsAnonymousByDefault;
    // Of the API port, and for --store. Empty: the process's own files.
    std::string serving_certificate;
    std::string serving_key;
    std::string etcd_ca;
    std::string etcd_certificate;
    std::string etcd_key;
    std::string certificate_dir = "apiserver.local.config/certificates";  // kube-apiserver's flag
    std::vector<std::string> sni_flags;
    std::vector<net::SniCertificate> sni;  // what they mean
    std::vector<std::string> tls_groups;
    std::vector<std::string> hsts_directives;
    apiserver::AuthenticationOptions authentication;
    apiserver::AuthorizationOptions authorization;
    apiserver::AdmissionOptions admission;
    std::string egress_file;
    std::string tracing_file;
    std::string https_proxy;
    std::vector<std::string> no_proxy;
    std::uint16_t proxy_protocol_port = 0;
    std::vector<std::string> proxy_protocol_sources;
    std::chrono::milliseconds event_ttl = apiserver::kDefaultEventTtl;
    unsigned workers = 0;  // 0: by the number of cores
    apiserver::audit::Options audit;
    apiserver::encryption::Options encryption;
    apiserver::flow::Options flow;
    // Who it is to kubelets; the names are kube-apiserver's.
    std::string kubelet_certificate;  // as to all other servers when empty
    std::string kubelet_key;
    std::string kubelet_ca;  // of theirs; not checked when empty
    std::vector<std::string> kubelet_address_types;
    // Tokens of service accounts; the names are kube-apiserver's.
    std::vector<std::string> service_account_issuers;
    std::string service_account_signing_key;
    std::string service_account_signing_endpoint;
    std::vector<std::string> service_account_keys;
    std::vector<std::string> api_audiences;
    std::string service_account_jwks_uri;
    std::string service_account_max_expiration = "0s";
    bool service_account_extend_expiration = apiserver::kExtendsTokensByDefault;
    std::vector<std::string> enabled_admission;
    std::vector<std::string> disabled_admission;
    std::string service_range = api::kDefaultServiceRange;
    base::Millis compaction_interval = std::chrono::minutes(5);

    net::HttpsProxySettings proxy() const;
};

// The start of each signer's flags, and its name.
inline constexpr std::pair<const char*, const char*> kSigners[] = {
    {"cluster-signing-kube-apiserver-client", "kubernetes.io/kube-apiserver-client"},
    {"cluster-signing-kubelet-client", "kubernetes.io/kube-apiserver-client-kubelet"},
    {"cluster-signing-kubelet-serving", "kubernetes.io/kubelet-serving"}};

struct SignerFiles {
    std::string certificate;
    std::string key;
};

struct ControllersConfig {
    std::vector<std::string> selection{"*", "bootstrapsigner", "tokencleaner"};
    controllers::Settings settings;
    std::map<std::string, SignerFiles> signers;  // by signer name; an entry may be empty
    std::string service_account_private_key;     // of tokens in secrets; the signing key when empty
    std::string root_ca;                         // that pods are told; --ca-file when empty
    std::string signing_certificate;             // of the authority that signs what is approved
    std::string signing_key;
    bool use_service_accounts = false;  // where the API is elsewhere
    controllers::AutoscalerOptions autoscaler;
    // Ranges of addresses for the pods of each node.
    bool allocate_node_cidrs = false;
    std::vector<std::string> cluster_cidrs;
    int node_mask_v4 = controllers::kDefaultMaskV4;
    int node_mask_v6 = controllers::kDefaultMaskV6;
    int node_mask = 0;  // if given, it has replaced both
};

// Of whatever runs only while it is elected.
struct ElectionConfig {
    std::int64_t lease_seconds = api::kDefaultLease.count();
    std::int64_t renew_seconds = api::kDefaultRenewDeadline.count();
    std::int64_t retry_seconds = api::kDefaultRetry.count();
    std::int64_t node_grace_seconds = controllers::kDefaultNodeGrace.count();
    std::string scheduler_config;  // a KubeSchedulerConfiguration; "": the default one
    std::string scheduler_lease = "kube-scheduler";
};

struct HollowConfig {
    int count = 1;
    int embedded_count = 0;  // in the process of kube-apiserver
    std::string node_prefix = "hollow-node-";
    std::int64_t start_delay_ms = 500;
    std::string kubelet_address;  // a loopback address for each node when empty
    std::string logs_file;
    std::string exec_file;
    bool only_jobs_end = false;
    std::string port_forward_to;      // a port of this host, or a file
    std::vector<std::string> stages;  // files of KWOK's
    std::string adopt;                // a label selector
    std::string nodes_file;
    bool wire = false;
    int wire_concurrency = 200;
    std::int64_t wire_report_ms = 1000;
};

struct Config {
    std::string name = "default";
    std::string log_level = "info";
    std::vector<std::string> metric_label_rules;
    std::string metric_label_manifest;
    std::vector<std::string> disabled_metrics;
    std::string logging_format = "text";
    api::Release release = api::kDefaultRelease;
    std::vector<std::string> feature_gates;
    bool insecure = false;
    net::TlsFiles tls;
    std::string tls_min_version = "TLS1.2";
    std::vector<std::string> cipher_suites;
    // Of the controllers' and the scheduler's ports. Empty: as above.
    std::string component_tls_min_version;
    std::vector<std::string> component_cipher_suites;
    // What `coxctl init` and `join` made on this host (hosts/keys/host_files.h); "": nothing.
    std::string host_dir;
    hosts::Lifetimes lifetimes;
    // How long a process that was told to stop still serves, while it says that it is not ready.
    base::Millis shutdown_delay{0};
    // Only the datastore member runs, as a learner.
    bool standby = false;
    bool arbiter = false;
    std::string role_isolation = "auto";  // or "process", "none"
    // Where the store and the API are when they are not in this process.
    std::vector<std::string> store_endpoints;
    std::string api_endpoint;
    std::string kubeconfig;
    std::string store_prefix = "/registry";
    // Called as etcd: each URL's scheme decides on TLS, and a restored etcd directory is imported.
    bool is_etcd = false;
    // It exits at once on a signal, because a test does not wait for clients.
    bool is_test_fixture = false;
    // An API server that also runs the controllers, the scheduler and hollow nodes.
    bool embeds_nodes = false;

    StoreConfig store;
    WorkersConfig workers;
    ApiConfig api;
    ControllersConfig controllers;
    ElectionConfig election;
    RoleServingConfig serving;
    HollowConfig hollow;

    // Of one of the datastore's addresses.
    bool uses_tls(const std::string& address) const {
        return is_etcd ? address.starts_with("https://") : !insecure;
    }
    // What the members' port shows and wants, and what a member shows there.
    net::TlsFiles peer_files() const;
    // Whether `server` runs the controllers and the scheduler in processes of their own.
    bool serves_api() const { return !standby && !arbiter; }
    bool isolates_roles() const {
        return role_isolation == "process" || (role_isolation == "auto" && !host_dir.empty());
    }
};

// The text of a list in a flag.
std::string comma_separated(const std::vector<std::string>& items);

}  // namespace tools
