#pragma once
// What `coxswain` is told: by flags, by environment variables (COXSWAIN_DATA_DIR for --data-dir),
// and by a YAML file (--config), in this order of precedence. An unknown key or a bad value stops
// the start and is named. What one role alone is told stands in a file of its own, with its flags
// and checks.

#include <string>
#include <vector>

#include "base/metric_filter.h"
#include "hosts/keys/host_files.h"
#include "hosts/settings/role_serving.h"
#include "hosts/upstream_flags/arguments.h"
#include "net/http.h"
#include "tools/coxswain/api_config.h"
#include "tools/coxswain/control_config.h"
#include "tools/coxswain/flag_values.h"
#include "tools/coxswain/hollow_config.h"
#include "tools/coxswain/store_config.h"

namespace tools {

struct Config {
    std::string name = "default";
    std::string log_level = "info";
    base::MetricFilter metric_filter;
    std::string logging_format = "text";
    std::string emulated_version = api::kDefaultRelease.text();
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
    std::string certificate_lifetime = hosts::kDefaultCertificateLifetime;
    std::string authority_lifetime = hosts::kDefaultAuthorityLifetime;
    // How long a process that was told to stop still serves, while it says that it is not ready.
    std::string shutdown_delay = "0s";
    // Only the store runs, and follows without a vote.
    bool standby = false;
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
    // Set by add_flags(), and valid as long as its App.
    std::shared_ptr<hosts::upstream_flags::FlagAdapter> upstream_flags;

    StoreConfig store;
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
    bool isolates_roles() const {
        return role_isolation == "process" || (role_isolation == "auto" && !host_dir.empty());
    }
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
// After parsing: sets up the log, and records the flags for /flagz.
void apply_diagnostics(const CLI::App& app, const Config& config, const std::string& log_name);

// Checks that need more than one flag: addresses, files, that --insecure stays on loopback. Names
// the flag.
base::Status validate(const Config& config, FlagGroups groups);

// What follows from other flags: the limits of TLS, certificates of its own, and the address that
// others are told where the one to listen on is all of them. To be called once, before validate().
// Unavailable when this host has no address but loopback's, or files cannot be written.
base::Status complete(Config* config, FlagGroups groups);

// --store, as a gRPC channel takes it. A scheme sets `*secure`. InvalidArgument names the flag.
base::Result<std::vector<net::Endpoint>> store_endpoints(const Config& config, bool* secure);

// By which others reach the etcd v3 API.
std::string client_url(const Config& config);

// --host-dir, and how long what is made there lasts; InvalidArgument names the flag.
hosts::HostFiles host_files(const Config& config);
base::Result<hosts::Lifetimes> lifetimes(const Config& config);

}  // namespace tools
