// The flags that several roles of `coxswain` share.

#include <fmt/ranges.h>

#include "api/codec/yaml.h"
#include "base/file.h"
#include "base/log.h"
#include "base/log_format.h"
#include "client/diagnostics/pages.h"
#include "tools/coxswain/config.h"
#include "tools/coxswain/config_file.h"
#include "tools/coxswain/flag.h"

namespace tools {

namespace {

CLI::Validator is_tls_version() {
    return CLI::IsMember({"TLS1.2", "TLS1.3", "VersionTLS12", "VersionTLS13"});
}

auto upstream_flags_of(const CLI::App& app, FlagGroups groups) {
    using hosts::upstream_flags::Component;
    std::vector<Component> components;
    if (groups.api) components.push_back(Component::kApiServer);
    if (groups.controllers) components.push_back(Component::kControllerManager);
    if (groups.election && groups.api == groups.controllers)
        components.push_back(Component::kScheduler);
    return std::make_shared<hosts::upstream_flags::FlagAdapter>(
        std::move(components), [&app](const std::string& name) {
            return app.get_option_no_throw("--" + name) != nullptr;
        });
}

// Certificates by what they are for, and what TLS may be; the names are etcd's.
void add_tls_flags(CLI::App& app, Config& c) {
    flag(app, "client-cert-file", c.tls.client_certificate,
         "Client certificate (PEM) that this process presents to peers, the datastore and the API. "
         "Default: --cert-file.");
    flag(app, "client-key-file", c.tls.client_key, "Private key (PEM) for --client-cert-file.");
    flag(app, "cipher-suites", c.cipher_suites,
         "Allowed TLS cipher suites, by IANA name, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. "
         "Default: OpenSSL's list.")
        ->delimiter(',');
    flag(app, "tls-min-version", c.tls_min_version, "Minimum TLS version.")
        ->check(is_tls_version());
}

void add_host_flags(CLI::App& app, Config& c, bool is_server) {
    flag(app, "host-dir", c.host_dir,
         "Directory that coxctl init, join or separate created. The process uses the certificates "
         "and keys in it, renews them, and follows the cluster's revocations.")
        // For coxctl, the variable names the directory of this host's server.
        ->envname(is_server ? variable_of("host-dir") : "");
    flag(app, "certificate-lifetime", c.certificate_lifetime,
         "Lifetime of the certificates in --host-dir, as a duration. They are renewed halfway "
         "through it.");
    flag(app, "authority-lifetime", c.authority_lifetime,
         "Lifetime of the cluster's CAs, as a duration. They are rotated halfway through it.");
}

void add_server_flags(CLI::App& app, Config& c) {
    flag(app, "role-isolation", c.role_isolation,
         "Where the controllers and the scheduler run. \"process\" uses supervised child "
         "processes, so that a crash or hang does not affect the API server or the datastore. "
         "\"none\" runs everything in one process. \"auto\" means \"process\" with --host-dir, "
         "otherwise \"none\".")
        ->check(CLI::IsMember({"auto", "process", "none"}));
    flag(app, "pod-network", c.store.pod_network,
         "Pod network of the workers that coxctl sets up. \"flannel\" is built in. With "
         "\"external\", you install a CNI plugin. Set it in the cluster specification.")
        ->check(CLI::IsMember({"flannel", "external"}));
    toggle(app, "standby", c.standby,
           "Run as a standby: replicate the datastore as a learner and do not serve the Kubernetes "
           "API. coxctl standby sets this flag.");
}

void add_serving_flags(CLI::App& app, Config& c, FlagGroups groups) {
    flag(app, "bind-address", c.serving.bind_address,
         "IP address on which the scheduler and the controllers serve health and metrics. Default: "
         "the address of --listen-api, or 127.0.0.1 without that flag.");
    if (groups.controllers)
        flag(app, groups.api ? "controllers-secure-port" : "secure-port",
             c.serving.controllers_port,
             "Port of the controllers' health and metrics. 0 disables it.");
    if (groups.api || !groups.controllers)
        flag(app, groups.api ? "scheduler-secure-port" : "secure-port", c.serving.scheduler_port,
             "Port of the scheduler's health and metrics. 0 disables it.");
    flag(app, "authorization-always-allow-paths", c.serving.always_allow_paths,
         "Paths on --bind-address that need no credentials. A trailing * matches any suffix.")
        ->delimiter(',');
    flag(app, "component-tls-min-version", c.component_tls_min_version,
         "Minimum TLS version on --bind-address. Default: --tls-min-version.")
        ->check(is_tls_version());
    flag(app, "component-cipher-suites", c.component_cipher_suites,
         "Allowed TLS cipher suites on --bind-address. Default: --cipher-suites.")
        ->delimiter(',');
    if (groups.api) return;
    flag(app, "kubeconfig", c.kubeconfig,
         "Kubeconfig file for the Kubernetes API, instead of --server and the certificate flags.");
    if (groups.controllers)
        flag(app, "service-cluster-ip-range", c.api.service_range,
             "CIDRs of Service cluster IPs, which are left out of the nodes' pod CIDRs.");
    flag(app, "tls-cert-file", c.serving.certificate,
         "Certificate (PEM) of --secure-port. Default: --cert-file, or a generated one.");
    flag(app, "tls-private-key-file", c.serving.key, "Private key (PEM) for --tls-cert-file.");
    flag(app, "client-ca-file", c.api.client_ca, "CA file (PEM) for the clients of --secure-port.");
}

// `rule` is METRIC,LABEL=VALUE,VALUE.
void allow_label_values(const std::string& source, const std::string& rule,
                        base::MetricFilter* filter) {
    const std::size_t equals = rule.find('=');
    const auto key = CLI::detail::split(rule.substr(0, equals), ',');
    if (std::ranges::count(rule, '=') != 1 || key.size() != 2 || key[0].empty() || key[1].empty())
        throw CLI::ValidationError(source, "expected METRIC,LABEL=VALUE,VALUE, not " + rule);
    const auto values = CLI::detail::split(rule.substr(equals + 1) + ",", ',');
    filter->allowed_values[{key[0], key[1]}] = {values.begin(), values.end()};
}

void read_label_manifest(const std::string& path, base::MetricFilter* filter) {
    if (path.empty() || !filter->allowed_values.empty()) return;
    const std::string source = "--allow-metric-labels-manifest " + path;
    const auto text = base::read_file(path);
    const auto rules = text ? api::parse_yaml(*text) : text.error();
    if (!rules || !rules->is_object())
        throw CLI::ValidationError(source, rules ? "expected a mapping" : rules.error().message);
    for (const auto& [key, values] : rules->get_object()) {
        if (!values.is_string())
            throw CLI::ValidationError(source, std::string(key) + ": expected a string");
        allow_label_values(source, std::string(key) + "=" + std::string(values.get_string()),
                           filter);
    }
}

void add_metric_flags(CLI::App& app, base::MetricFilter* filter) {
    const auto read_rules = [filter](const std::vector<std::string>& all) {
        for (const std::string& quoted : all)
            for (const std::string& rule : CLI::detail::split(quoted, '"'))
                if (!rule.empty() && rule != ",")
                    allow_label_values("--allow-metric-labels", rule, filter);
    };
    app.add_option_function<std::vector<std::string>>(
           "--allow-metric-labels", read_rules,
           "Allowed values of a metric's label, as METRIC,LABEL=VALUE,VALUE. Other values become "
           "\"unexpected\". Repeat the flag for several labels.")
        ->envname(variable_of("allow-metric-labels"));
    app.add_option_function<std::string>("--allow-metric-labels-manifest",
           [filter](const std::string& path) { read_label_manifest(path, filter); },
           "YAML file that maps METRIC,LABEL to VALUE,VALUE. --allow-metric-labels overrides it.")
        ->envname(variable_of("allow-metric-labels-manifest"));
    flag(app, "disabled-metrics", filter->disabled, "Names of metrics to leave out.")
        ->delimiter(',');
}

}  // namespace

void apply_diagnostics(const CLI::App& app, const Config& c, const std::string& log_name) {
    base::LogLevel level = base::LogLevel::kInfo;
    base::parse_log_level(c.log_level, &level);
    base::set_log_level(level);
    base::set_log_name(log_name);
    base::set_metric_filter(c.metric_filter);
    if (c.logging_format == "json") base::set_log_format(base::LogFormat::kJson);
    std::map<std::string, std::string> flags;
    for (const CLI::Option* one : app.get_options())
        flags[one->get_single_name()] = one->empty()
                                            ? one->get_default_str()
                                            : fmt::format("{}", fmt::join(one->results(), ","));
    api::set_process_flags(std::move(flags));
}

void add_flags(CLI::App& app, Config& c, FlagGroups groups) {
    c.upstream_flags = upstream_flags_of(app, groups);
    add_config_file_flag(app, c.upstream_flags);
    flag(app, "log-level", c.log_level, "Log level: debug, info, warn, error or off.")
        ->check(CLI::IsMember({"debug", "info", "warn", "error", "off"}));
    flag(app, "logging-format", c.logging_format, "Log format: text or json.")
        ->check(CLI::IsMember({"text", "json"}));
    toggle(app, "insecure", c.insecure,
           "Disable TLS and authentication. Only loopback addresses are allowed. Use it only for "
           "benchmarks.");
    flag(app, "ca-file", c.tls.ca,
         "Cluster CA. Every certificate it signs gets full peer and datastore access. For users, "
         "use --client-ca-file.");
    flag(app, "cert-file", c.tls.certificate,
         "Certificate (PEM) that this process presents as a server and, by default, as a client.");
    flag(app, "key-file", c.tls.key, "Private key (PEM) for --cert-file.");
    add_tls_flags(app, c);
    flag(app, "name", c.name, 
         "Name of this member or process. In leader elections, a random suffix makes it unique, "
         "and separate controllers and schedulers default to the hostname.");
    if (groups.api || groups.api_client) {
        flag(app, "emulated-version", c.emulated_version,
             fmt::format("Kubernetes version whose APIs and behavior to provide, from {} to {}.",
                         api::kOldestRelease.text(), api::kNewestRelease.text()));
        flag(app, "feature-gates", c.feature_gates,
             "Feature gates to turn on or off, as NAME=true or NAME=false.")
            ->delimiter(',');
    }
    if (groups.api || groups.election) add_metric_flags(app, &c.metric_filter);
    if (groups.store) add_flags(app, c.store);
    if (groups.store || groups.api) add_host_flags(app, c, groups.store && groups.api);
    if (groups.store && groups.api) add_server_flags(app, c);
    if (groups.store || groups.api)
        flag(app, "shutdown-delay-duration", c.shutdown_delay,
             "How long to keep serving after SIGTERM while readiness checks fail, so that load "
             "balancers can move clients away, as a duration.");
    if (groups.store_client)
        flag(app, "store", c.store_endpoints,
             "Endpoints (host:port) of the datastore, which may be Coxswain or etcd. Prefix an "
             "endpoint with http:// to connect without TLS, or give a socket as unix://PATH.")
            ->delimiter(',')
            ->required();
    if (groups.store_client)
        flag(app, "etcd-prefix", c.store_prefix,
             "Prefix of all keys in the datastore. Clusters with different prefixes can share it.");
    if (groups.api) add_flags(app, c.api);
    if (groups.controllers) add_flags(app, c.controllers);
    if (groups.controllers && groups.api_client)
        toggle(app, "use-service-account-credentials", c.controllers.use_service_accounts,
               "Run each controller as its own service account in kube-system, with a token that "
               "this process requests. coxswain server always uses these identities.");
    if (groups.api_client)
        flag(app, "server", c.api_endpoint, "URL of the Kubernetes API.")->required(groups.hollow);
    if (groups.election) add_flags(app, c.election);
    if (groups.election) add_serving_flags(app, c, groups);
    if (groups.hollow) add_flags(app, c.hollow);
}

}  // namespace tools
