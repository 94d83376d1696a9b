#include "tools/coxctl/store_client.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <charconv>

#include "hosts/lifecycle/cluster.h"
#include "hosts/lifecycle/master_host.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace {

// CLI11 keeps references, so this lives as long as the process.
struct Common {
    std::string cluster;
    std::string host = kHostDirectory;
    std::vector<std::string> endpoints;
    net::TlsFiles tls;
    std::string user;
    std::string format = "table";
    std::int64_t timeout_ms = 5000;
} common;

void add_output(CLI::App* app) {
    app->add_option("-o,--output", common.format, "Output format: table or json.")
        ->check(CLI::IsMember({"table", "json"}))
        ->capture_default_str();
}

void add_common(CLI::App* app) {
    app->add_option(
        "--cluster", common.cluster,
        "Connect to the local cluster that coxctl cluster up created in this directory.");
    app->add_option("--host-dir", common.host,
                    "Configuration directory of this control-plane node. Its datastore is used "
                    "unless --cluster or --endpoints is given.")
        ->envname("COXSWAIN_HOST_DIR")
        ->capture_default_str();
    app->add_option("--endpoints", common.endpoints,
                    "Endpoints (host:port) of the datastore members.")
        ->delimiter(',');
    app->add_option("--cacert", common.tls.ca,
                    "CA file (PEM) that verifies the members' serving certificates.");
    app->add_option("--cert", common.tls.certificate,
                    "Client certificate (PEM) to present to the datastore.");
    app->add_option("--key-file", common.tls.key, "Private key (PEM) for --cert.");
    app->add_option("--user", common.user,
                    "Datastore credentials, as name:password. With only a name, coxctl prompts for "
                    "the password.");
    add_output(app);
    app->add_option("--timeout-ms", common.timeout_ms, "Timeout of each request, in milliseconds.")
        ->capture_default_str();
}

}  // namespace

namespace {

base::Result<std::string> ask_password(const std::string& name) {
    if (::isatty(0) == 0)
        return base::invalid_argument(
            "--user " + name +
            ": no password given and no terminal to prompt on; use name:password");
    const char* typed = ::getpass(("Password for " + name + ": ").c_str());
    if (typed == nullptr) return base::invalid_argument("no password was entered");
    return std::string(typed);
}

base::Status sign_in(Target* at, const std::string& user) {
    if (user.empty()) return {};
    const auto colon = user.find(':');
    at->user = user.substr(0, colon);
    if (colon == std::string::npos) {
        TRY(at->password, ask_password(user));
    } else {
        at->password = user.substr(colon + 1);
    }
    if (auto in = sign_in(at, call_timeout()); !in) return in.error().with_context("--user");
    return {};
}

// Where nothing is said, the store of this host's master is meant.
base::Result<Target> find_target() {
    if (common.cluster.empty() && common.endpoints.empty()) {
        const auto host = MasterHost::open(common.host);
        if (host && host->settings().value_or(Spec()).contains("migration-etcd-server"))
            return base::unavailable(
                "this node still serves from etcd; run coxctl migrate, or coxctl migrate rollback");
        if (host) return make_target(host->stores(), host->tls(), common.user);
        if (host.error().code != base::Code::kNotFound) return host.error();
    }
    if (common.cluster.empty()) return make_target(common.endpoints, common.tls, common.user);
    Target out;
    TRY(const Cluster cluster, Cluster::open(common.cluster));
    for (const auto& m : cluster.members()) {
        TRY(net::Endpoint endpoint, net::Endpoint::parse(cluster.member_url(m, "client")));
        out.endpoints.push_back(std::move(endpoint));
    }
    out.tls = cluster.admin_tls();
    out.timeout = call_timeout();
    TRY_VOID(sign_in(&out, common.user));
    return out;
}

}  // namespace

base::Result<Target> make_target(const std::vector<std::string>& endpoints,
                                 const net::TlsFiles& tls, const std::string& user) {
    if (endpoints.empty())
        return base::invalid_argument(
            "no datastore specified, and this host is not a control-plane node; use --cluster DIR "
            "or --endpoints host:port,...");
    TRY(Target out, target_at(endpoints, tls));
    out.timeout = call_timeout();
    TRY_VOID(sign_in(&out, user));
    return out;
}

base::Result<Target> target() {
    static std::optional<Target> found;
    if (!found) {
        TRY(found, find_target());
    }
    return *found;
}

base::Result<Target> every_member() {
    TRY(Target out, target());
    if (!common.cluster.empty() || !common.endpoints.empty()) return out;
    const auto list = call_at<etcdserverpb::MemberListResponse>(
        out, "/etcdserverpb.Cluster/MemberList", etcdserverpb::MemberListRequest());
    std::vector<net::Endpoint> all;
    if (list)
        for (const auto& m : list->members())
            if (m.clienturls_size() > 0) {
                TRY(net::Endpoint endpoint, net::Endpoint::parse(m.clienturls(0)));
                all.push_back(std::move(endpoint));
            }
    if (!all.empty()) out.endpoints = std::move(all);
    return out;
}

const std::string& host_directory() {
    return common.host;
}

bool as_json() {
    return common.format == "json";
}

base::Millis call_timeout() {
    return base::Millis(common.timeout_ms);
}

void print_json(const boost::json::value& value) {
    fmt::print("{}\n", boost::json::serialize(value));
}

base::Result<std::int64_t> lease_id(const std::string& text) {
    std::uint64_t id = 0;
    const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), id, 16);
    if (ec != std::errc() || end != text.data() + text.size())
        return base::invalid_argument("\"" + text + "\" is not a hexadecimal lease ID");
    return static_cast<std::int64_t>(id);
}

namespace {
CLI::App* command(CLI::App& parent, int* exit_code, const char* name, const char* help,
                  std::function<base::Status()> run) {
    auto* sub = parent.add_subcommand(name, help);
    sub->callback([sub, exit_code, run = std::move(run)] {
        if (!sub->get_subcommands().empty()) return;  // one of its own commands was meant
        const auto done = run();
        if (!done) *exit_code = 1;
        if (!done) fmt::print(stderr, "coxctl: {}\n", done.error().message);
    });
    return sub;
}
}  // namespace

CLI::App* store_command(CLI::App& parent, int* exit_code, const char* name, const char* help,
                        std::function<base::Status()> run) {
    auto* sub = command(parent, exit_code, name, help, std::move(run));
    add_common(sub);
    return sub;
}

CLI::App* file_command(CLI::App& parent, int* exit_code, const char* name, const char* help,
                       std::function<base::Status()> run) {
    auto* sub = command(parent, exit_code, name, help, std::move(run));
    add_output(sub);
    return sub;
}

}  // namespace tools
