#include "tools/coxctl/store_client.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "base/ascii.h"
#include "base/blocking.h"
#include "base/duration.h"
#include "base/log.h"
#include "hosts/local/cluster.h"
#include "hosts/node/host_store.h"
#include "hosts/node/master_host.h"
#include "hosts/system/network_probes.h"

namespace tools {

namespace {

constexpr const char* kDefaultEndpoint = "127.0.0.1:2379";

// CLI11 keeps references, so this lives as long as the process.
struct Common {
    const CLI::App* running = nullptr;
    std::string cluster;
    std::string host = kHostDirectory;
    std::vector<std::string> endpoints;
    net::TlsFiles tls;
    bool skips_verify = false;
    bool allows_plaintext = true;
    std::string user;
    std::string password;
    std::string token;
    std::string format = "table";
    std::int64_t timeout_ms = 5000;
    EtcdctlFlags etcdctl;
    bool targets_host = false;  // a result of find_target()
    int exit_code = 0;
} common;

void add_common(CLI::App* app) {
    add_cluster_option(app);
    add_text(app, "--host-dir", common.host,
             "Configuration directory of this control-plane node. Its datastore is used "
             "unless --cluster or --endpoints is given.")
        ->envname("COXSWAIN_HOST_DIR");
    app->add_option("--endpoints", common.endpoints,
                    "Endpoints (host:port) of the datastore members, separated by commas.")
        ->envname("COXCTL_ENDPOINTS")
        ->delimiter(',');
    app->add_option("--cacert", common.tls.ca,
                    "CA file (PEM) that verifies the members' serving certificates.")
        ->envname("COXCTL_CACERT");
    app->add_option("--cert", common.tls.certificate,
                    "Client certificate (PEM) to present to the datastore.")
        ->envname("COXCTL_CERT");
    app->add_option("--key-file,--key", common.tls.key, "Private key (PEM) for --cert.")
        ->envname("COXCTL_KEY");
    app->add_option("--user", common.user,
                    "Datastore credentials, as name:password. With only a name, coxctl prompts for "
                    "the password.")
        ->envname("COXCTL_USER");
    app->add_option("--password", common.password, "Password of --user, which is then only a name.")
        ->envname("COXCTL_PASSWORD");
    add_text(app, "-o,--output", common.format, "Output format.", {"table", "json", "yaml"});
    app->add_option("--timeout-ms", common.timeout_ms, "Timeout of each request, in milliseconds.")
        ->capture_default_str();
}

void add_etcdctl_options(CLI::App* app) {
    EtcdctlFlags& flags = common.etcdctl;
    for (CLI::Option* option : {
             app->add_option("-w,--write-out", flags.write_out, "Print in a format of etcdctl.")
                 ->check(CLI::IsMember({"simple", "json", "fields", "protobuf", "table"}))
                 ->excludes("--output"),
             app->add_flag("--hex", flags.is_hex, "Print keys and values as hexadecimal escapes."),
             add_duration(app, "--command-timeout", "Timeout of each request.",
                          [](base::Millis time) { common.timeout_ms = time.count(); })
                 ->excludes("--timeout-ms"),
             add_duration(app, "--dial-timeout", "Time to wait for the first connection.",
                          [](base::Millis time) { common.etcdctl.dial_timeout = time; }),
             add_duration(app, "--keepalive-time",
                          "Idle time after which watch, lock and lease keep-alive send a ping.",
                          [](base::Millis time) { common.etcdctl.keepalive_time = time; }),
             add_duration(app, "--keepalive-timeout",
                          "Time without a response to that ping after which they reconnect.",
                          [](base::Millis time) { common.etcdctl.keepalive_timeout = time; }),
             app->add_flag("--insecure-transport", common.allows_plaintext,
                           "With =false, use TLS even without --cacert or an https URL."),
             app->add_flag("--insecure-skip-tls-verify", common.skips_verify,
                           "Use TLS, and accept any serving certificate."),
             app->add_option("--auth-jwt-token", common.token,
                             "Token to present instead of logging in with --user."),
             app->add_flag("--debug", flags.is_debug,
                           "Print the selected endpoints and the client's log to standard error."),
         })
        option->group("Flags of etcdctl");
}

// `password` may be empty. `user` is then "name:password", or a name to prompt for.
base::Status log_in(Target* at, const std::string& user, const std::string& password) {
    at->timeout = call_timeout();
    if (user.empty()) return {};
    const auto colon = password.empty() ? user.find(':') : std::string::npos;
    at->user = user.substr(0, colon);
    at->password = colon == std::string::npos ? password : user.substr(colon + 1);
    if (colon == std::string::npos && password.empty()) {
        TRY(at->password, read_password("Password for " + user + ": ",
                                        "use --user name:password"));
    }
    if (auto in = at->sign_in(); !in) return in.error().with_context("--user");
    return {};
}

base::Error no_target() {
    return base::invalid_argument(
        "no datastore specified, and this host is not a control-plane node; use --cluster DIR "
        "or --endpoints host:port,...");
}

// `source` is the flag or variable that has the endpoints.
base::Result<Target> endpoints_target(const std::vector<std::string>& endpoints,
                                      const std::string& source) {
    const auto all_start_with = [&](const char* scheme) {
        return std::ranges::all_of(endpoints, [&](auto& url) { return url.starts_with(scheme); });
    };
    net::TlsFiles tls = common.tls;
    // They cannot turn TLS on for endpoints that a script has chosen.
    if (source == "ETCDCTL_ENDPOINTS" || source == kDefaultEndpoint || all_start_with("https://")) {
        if (tls.ca.empty()) tls.ca = variable("ETCDCTL_CACERT");
        if (tls.certificate.empty()) tls.certificate = variable("ETCDCTL_CERT");
        if (tls.key.empty()) tls.key = variable("ETCDCTL_KEY");
    }
    if (all_start_with("http://") && !has_flag("--cacert")) tls.ca.clear();
    TRY(auto out, in_context(target_at(endpoints, tls), source));
    if ((common.skips_verify || !common.allows_plaintext) && !all_start_with("http://"))
        out.tls = tls.client();
    return out;
}

base::Result<Target> etcdctl_target() {
    if (common.user.empty()) {
        common.user = variable("ETCDCTL_USER");
        if (common.password.empty()) common.password = variable("ETCDCTL_PASSWORD");
    }
    if (const std::string list = variable("ETCDCTL_ENDPOINTS"); !list.empty())
        return endpoints_target(CLI::detail::split(list, ','), "ETCDCTL_ENDPOINTS");
    if (common.running->get_option_no_throw("--write-out") == nullptr ||
        !is_reachable(probe_ports({kDefaultEndpoint}, base::Millis(500))[kDefaultEndpoint]))
        return no_target();
    return endpoints_target({kDefaultEndpoint}, kDefaultEndpoint);
}

base::Result<Target> find_target() {
    if (!local_cluster_directory().empty()) {
        TRY(const Cluster cluster, open_local_cluster());
        return target_of(cluster);
    }
    if (has_flag("--endpoints")) return endpoints_target(common.endpoints, "--endpoints");
    if (!common.endpoints.empty() && !has_flag("--host-dir"))
        return endpoints_target(common.endpoints, "COXCTL_ENDPOINTS");
    const auto host = MasterHost::open(common.host);
    if (!host && host.error().code != base::Code::kNotFound) return host.error();
    // A script that names a host's directory must not reach another datastore.
    if (!host && (has_flag("--host-dir") || common.host != kHostDirectory)) return no_target();
    if (!host) return etcdctl_target();
    if (host->settings().value_or(Spec()).contains("migration-etcd-server"))
        return base::unavailable(
            "this node still serves from etcd; run coxctl migrate, or coxctl migrate rollback");
    common.targets_host = true;
    return target_at(host->stores(), host->tls());
}

base::Task<void> dial(base::Loop* loop, Target to, base::Millis timeout) {
    net::GrpcChannel channel(*loop, to.channel());
    const auto stream = co_await channel.open(Rpc<etcdserverpb::WatchRequest>::kPath, timeout);
    if (!stream) co_return stream.error().with_context("--dial-timeout");
    co_return base::Status();
}

base::Result<Target> connect_to_target() {
    TRY(Target out, find_target());
    if (out.tls && common.skips_verify) out.tls->skip_verify = true;
    if (common.etcdctl.is_debug) {
        base::set_log_level(base::LogLevel::kDebug);
        for (const auto& endpoint : out.endpoints)
            fmt::print(stderr, "endpoint: {}://{}\n", out.tls ? "https" : "http",
                       endpoint.to_string());
    }
    if (const base::Millis timeout = common.etcdctl.dial_timeout; timeout.count() > 0)
        TRY_VOID(
            base::run_blocking<void>([&](base::Loop& loop) { return dial(&loop, out, timeout); }));
    out.token = common.token;
    if (common.user.find(':') != std::string::npos && !has_flag("--password"))
        common.password.clear();
    TRY_VOID(log_in(&out, out.token.empty() ? common.user : "", common.password));
    return out;
}

}  // namespace

Target target_of(const Cluster& cluster) {
    Target out{.tls = cluster.admin_tls(), .timeout = call_timeout()};
    for (const auto& member : cluster.members())
        out.endpoints.push_back(cluster.store(member).endpoints.front());
    return out;
}

base::Result<Target> make_target(const std::vector<std::string>& endpoints,
                                 const net::TlsFiles& tls, const std::string& user) {
    if (endpoints.empty()) return no_target();
    TRY(Target out, target_at(endpoints, tls));
    TRY_VOID(log_in(&out, user, ""));
    return out;
}

base::Result<Target> target() {
    static std::optional<Target> found;
    if (!found) {
        TRY(found, connect_to_target());
    }
    return *found;
}

bool targets_host() {
    return common.targets_host;
}

base::Result<Target> every_member() {
    TRY(Target out, target());
    if (!common.targets_host) return out;
    std::vector<net::Endpoint> all;
    if (const auto list = known_members(out))
        for (const ClusterNode& node : list->nodes)
            if (!node.client_url.empty()) {
                TRY(all.emplace_back(), net::Endpoint::parse(node.client_url));
            }
    if (!all.empty()) out.endpoints = std::move(all);
    return out;
}

bool has_flag(const std::string& name) {
    return common.running != nullptr &&
           std::ranges::any_of(common.running->parse_order(),
                               [&](const CLI::Option* option) { return option->check_name(name); });
}

CLI::App* add_group(CLI::App& parent, const char* name, const char* help) {
    return parent.add_subcommand(name, help)->require_subcommand(1);
}

CLI::Option* add_required(CLI::App* command, const char* name, std::string& value,
                          const char* help) {
    return command->add_option(name, value, help)->required();
}

CLI::Option* add_text(CLI::App* command, const char* name, std::string& value, const char* help,
                      const std::vector<std::string>& choices) {
    CLI::Option* option = command->add_option(name, value, help)->capture_default_str();
    return choices.empty() ? option : option->check(CLI::IsMember(choices));
}

CLI::Option* add_number(CLI::App* command, const char* name, int& value, const char* help,
                        int least, int most) {
    return command->add_option(name, value, help)
        ->check(CLI::Range(least, most))
        ->capture_default_str();
}

CLI::Option* add_list(CLI::App* command, const char* name, std::vector<std::string>& values,
                      const char* help) {
    return command->add_option(name, values, help)->delimiter(',');
}

CLI::Option* add_duration(CLI::App* app, const char* name, const char* help,
                          const std::function<void(base::Millis)>& set) {
    const auto read = [name, set](const std::string& text) {
        const auto parsed = base::parse_duration(name, text);
        if (!parsed) throw CLI::ValidationError(parsed.error().message);
        set(*parsed);
    };
    return app->add_option_function<std::string>(name, read, help)->type_name("DURATION");
}

CLI::Option* add_cluster_option(CLI::App* command) {
    // An unset shell variable must not select this host.
    const auto is_given = [command](const std::string& path) {
        const bool has_endpoints = std::ranges::any_of(
            command->parse_order(), [](auto* option) { return option->check_name("--endpoints"); });
        return path.empty() && !has_endpoints ? "expected the directory of a local cluster" : "";
    };
    return command
        ->add_option("--cluster", common.cluster,
                     "Use the local cluster that coxctl cluster up created in this directory.")
        ->check(is_given)
        ->envname("COXCTL_CLUSTER_DIR");
}

std::string local_cluster_directory() {
    const bool is_overridden =
        !has_flag("--cluster") && (has_flag("--endpoints") || has_flag("--host-dir") ||
                                   has_flag("--dir") || has_flag("--kubeconfig"));
    return is_overridden ? "" : common.cluster;
}

base::Result<Cluster> open_local_cluster() {
    auto cluster = Cluster::open(common.cluster);
    const char* source = has_flag("--cluster") ? "--cluster" : "COXCTL_CLUSTER_DIR";
    if (cluster) return cluster;
    if (cluster.error().code != base::Code::kNotFound) return cluster.error().with_context(source);
    return base::not_found(fmt::format("{}: {} does not contain a cluster (no cluster.yaml)",
                                       source, common.cluster));
}

base::Result<std::string> local_kubeconfig() {
    if (has_flag("--cluster") && has_flag("--kubeconfig"))
        return base::invalid_argument("--cluster excludes --kubeconfig");
    if (local_cluster_directory().empty()) return std::string();
    TRY(const Cluster cluster, open_local_cluster());
    return cluster.kubeconfig_path();
}

std::string& host_directory() {
    return common.host;
}

bool as_json() {
    return common.format == "json" || as_yaml();
}

bool as_yaml() {
    return common.format == "yaml";
}

base::Millis call_timeout() {
    return base::Millis(common.timeout_ms);
}

base::Status print_result(const boost::json::object& json, const std::string& text) {
    if (as_json())
        print_json(json);
    else
        fmt::print("{}", text);
    return {};
}

int exit_code() {
    return common.exit_code;
}

void set_exit_code(int code) {
    common.exit_code = code;
}

const EtcdctlFlags& etcdctl_flags() {
    return common.etcdctl;
}

base::Result<std::int64_t> lease_id(const std::string& text) {
    const auto id = base::parse_number<std::uint64_t>(text, 16);
    if (!id) return base::invalid_argument("\"" + text + "\" is not a hexadecimal lease ID");
    return static_cast<std::int64_t>(*id);
}

base::Result<std::string> read_password(const std::string& prompt, const std::string& hint) {
    if (::isatty(STDIN_FILENO) == 0)
        return base::invalid_argument("no password given and no terminal to prompt on; " + hint);
    // getpass() writes to /dev/tty itself.
    const std::string quoted = go_quoted(prompt);
    const char* typed = ::getpass(quoted.substr(1, quoted.size() - 2).c_str());
    if (typed == nullptr) return base::invalid_argument("no password was entered");
    return std::string(typed);
}

CLI::App* plain_command(CLI::App& parent, const char* name, const char* help,
                        std::function<base::Status()> run) {
    auto* sub = parent.add_subcommand(name, help);
    sub->callback([sub, run = std::move(run)] {
        if (!sub->get_subcommands().empty()) return;  // one of its own commands was meant
        common.running = sub;
        std::optional<StructuredOutput> structured;
        if (as_json()) structured.emplace(as_yaml());
        const auto done = run();
        if (done && structured) structured->set_succeeded();
        structured.reset();
        if (done) return;
        set_exit_code(1);
        std::fflush(stdout);
        fmt::print(stderr, "coxctl: {}\n", done.error().message);
    });
    return sub;
}

CLI::App* store_command(CLI::App& parent, const char* name, const char* help,
                        std::function<base::Status()> run) {
    auto* sub = plain_command(parent, name, help, std::move(run));
    add_common(sub);
    return sub;
}

CLI::App* etcdctl_command(CLI::App& parent, const char* name, const char* help,
                          std::function<base::Status()> run) {
    auto* sub = store_command(parent, name, help, std::move(run));
    add_etcdctl_options(sub);
    return sub;
}

CLI::App* file_command(CLI::App& parent, const char* name, const char* help,
                       std::function<base::Status()> run) {
    auto* sub = plain_command(parent, name, help, std::move(run));
    add_text(sub, "-o,--output", common.format, "Output format.", {"table", "json"});
    return sub;
}

}  // namespace tools
