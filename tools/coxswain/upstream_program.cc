#include "tools/coxswain/upstream_program.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <csignal>
#include <filesystem>
#include <thread>

#include "api/client/diagnostics/pages.h"
#include "api/codec/yaml_file.h"
#include "api/scheme.h"
#include "base/file.h"
#include "base/log.h"
#include "hosts/node/host_api.h"
#include "hosts/upstream_flags/program.h"
#include "hosts/upstream_flags/table.h"
#include "kvstore/node/node.h"
#include "net/pki.h"
#include "scheduler/configuration.h"
#include "tools/coxswain/etcd_program.h"
#include "tools/usage.h"

namespace tools {
namespace {

using hosts::upstream_flags::Component;

constexpr UpstreamProgram kPrograms[] = {
    {Component::kEtcd, "store", subcommand::kAsEtcd},
    {Component::kApiServer, "apiserver", subcommand::kAsKubeApiserver},
    {Component::kControllerManager, "controllers"},
    {Component::kScheduler, "scheduler"}};

// Uses apiserver.crt and apiserver.key, and generates them if necessary.
base::Status use_certificate_in(const std::string& directory, ApiConfig* api) {
    const std::string stem = directory + "/apiserver";
    api->serving_certificate = stem + ".crt";
    api->serving_key = stem + ".key";
    if (std::error_code ec; std::filesystem::exists(api->serving_certificate, ec)) return {};
    TRY_VOID(base::make_directories(directory));
    TRY(const net::KeyPair ca, net::make_ca("kube-apiserver-ca"));
    net::CertificateSpec spec;
    spec.common_name = "kube-apiserver";
    spec.server = true;
    spec.dns_names = {"localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc"};
    spec.ip_addresses = {"127.0.0.1", "::1"};
    TRY(net::KeyPair pair, net::issue_certificate(ca, spec));
    // With its CA, so that clients can trust the file.
    pair.certificate += ca.certificate;
    return net::write_key_pair(pair, stem);
}

// For the settings that no flag, file or variable has given.
void add_upstream_defaults(Component component, ConfigReader& reader) {
    auto defaults = hosts::upstream_flags::upstream_defaults(component);
    // AlwaysAllow would make every service account an administrator.
    defaults.erase("authorization-mode");
    // Their host names do not resolve.
    if (reader.given().contains("hollow-nodes")) defaults.erase("kubelet-preferred-address-types");
    for (const auto& [name, values] : defaults) {
        const auto items = hosts::upstream_flags::split_fields(values.back(), ',');
        reader.add(name, {.values = {items.begin(), items.end()}});
    }
}

base::Status complete_kube_apiserver(Config* c) {
    ApiConfig& api = c->api;
    if (c->store_endpoints.empty()) return base::invalid_argument("--etcd-servers is required");
    // envtest appends a test's modes to its own default, so a mode may occur twice.
    for (const std::string& mode : std::exchange(api.authorization.modes, {}))
        if (std::ranges::count(api.authorization.modes, mode) == 0)
            api.authorization.modes.push_back(mode);
    if (api.flow.max_requests_inflight + api.flow.max_mutating_requests_inflight == 0)
        api.flow.max_requests_inflight = 1'000'000;  // upstream's "no limit"
    if (api.listen_api.starts_with("localhost:"))
        api.listen_api.replace(0, api.listen_api.find(':'), "127.0.0.1");
    c->name = "kube-apiserver";
    c->is_test_fixture = api.serving_certificate.empty();
    if (c->is_test_fixture) {
        api.workers = std::max(api.workers, 1U);
        TRY_VOID(use_certificate_in(api.certificate_dir, &api));
    }
    c->hollow.count = c->hollow.embedded_count;
    c->embeds_nodes = c->hollow.count > 0;
    if (c->embeds_nodes) {
        c->hollow.start_delay_ms = 0;
        c->serving.controllers_port = c->serving.scheduler_port = 0;  // tests run side by side
        c->controllers.root_ca = c->tls.certificate = api.serving_certificate;
        c->tls.key = api.serving_key;
        c->tls.ca = api.client_ca.empty() ? api.serving_certificate : api.client_ca;
    }
    return {};
}

// As upstream, the kubeconfig of a configuration file takes precedence over the flag.
base::Status complete_kube_scheduler(Config* c) {
    const std::string& file = c->election.scheduler_config;
    if (file.empty()) return {};
    TRY(const std::string text, base::read_file(file));
    TRY(const auto yaml, api::read_yaml_file(text, file));
    const json::value& settings = yaml.root;
    const auto read = [&](std::string_view pointer, std::string* out) {
        if (std::string value = string_at(settings, pointer); !value.empty()) *out = value;
    };
    read("/clientConnection/kubeconfig", &c->kubeconfig);
    // Leader election is always on. A second scheduler that turns it off must not take the Lease of
    // the default one.
    std::string& lease = c->election.scheduler_lease;
    read("/leaderElection/resourceName", &lease);
    if (value_at(settings, "/leaderElection/leaderElect") != false || lease != "kube-scheduler")
        return {};
    TRY(const auto parsed, in_context(scheduler::read_configuration(text), file));
    const auto is_default = [](const auto& one) { return one.name == "default-scheduler"; };
    if (std::ranges::none_of(parsed.profiles, is_default)) lease = parsed.profiles.front().name;
    return {};
}

// An envtest archive names its release in a file beside the program, because tests pass no such
// flag.
base::Result<std::vector<std::string>> bundled_arguments() {
    std::error_code ec;
    const auto directory = std::filesystem::read_symlink("/proc/self/exe", ec).parent_path();
    if (ec || !std::filesystem::exists(directory / "emulated-version", ec))
        return std::vector<std::string>();
    TRY(const std::string text, base::read_file(directory / "emulated-version"));
    return std::vector{"--emulated-version=" + text.substr(0, text.find('\n'))};
}

void print_help(const UpstreamProgram& program) {
    fmt::print(
        "Coxswain, as a replacement for {}. It also accepts the flags of `coxswain {}`, whose "
        "--help describes them.\n\n{}",
        component_name(program.component), program.command, describe_flags(program.component));
}

}  // namespace

std::optional<UpstreamProgram> UpstreamProgram::find(std::string_view argv0) {
    for (const UpstreamProgram& program : kPrograms)
        if (argv0.substr(argv0.rfind('/') + 1) == component_name(program.component)) return program;
    return std::nullopt;
}

base::Result<bool> UpstreamProgram::configure(std::span<const std::string> arguments, CLI::App& app,
                                              CommandFlags& flags) const {
    Config* const config = &flags.reader().config;
    const bool is_etcd = component == Component::kEtcd;
    const bool is_api = component == Component::kApiServer;
    TRY(auto words, is_api ? bundled_arguments() : std::vector<std::string>());
    api::g_reports_binary_version = std::ranges::any_of(
        arguments, [](const auto& word) { return word.starts_with("--emulated-version"); });
    words.insert(words.end(), arguments.begin(), arguments.end());
    hosts::upstream_flags::Invocation invocation{
        .component = component,
        .arguments = std::move(words),
        .getenv = ::getenv,
        .is_defined = [&app](const std::string& name) {
            return !name.empty() && app.get_option_no_throw("--" + name) != nullptr;
        }};
    TRY(const auto translated,
        is_etcd ? translate_etcd(std::move(invocation)) : translate_program(invocation));
    if (translated.wants_help) print_help(*this);
    if (translated.wants_version && is_etcd)
        fmt::print("etcd Version: {}\n", kvstore::Node::kEtcdVersion);
    else if (translated.wants_version)
        fmt::print("Kubernetes {}\n", api::kKubernetesVersion);
    if (translated.wants_help || translated.wants_version) return false;
    try {
        words = split_empty_values(app, translated.arguments);
        app.parse(std::vector(words.rbegin(), words.rend()));
    } catch (const CLI::ParseError& error) {
        return base::invalid_argument(error.what());
    }
    TRY_VOID(
        flags.read(component_name(component), std::bind_front(add_upstream_defaults, component)));
    for (const std::string& note : translated.notes)
        LOG_INFO("main", "{}", note);
    for (const std::string& warning : translated.warnings)
        LOG_WARN("main", "{}", warning);
    if (is_etcd) TRY_VOID(complete_etcd(flags.reader()));
    if (is_api) TRY_VOID(complete_kube_apiserver(config));
    if (component == Component::kScheduler) TRY_VOID(complete_kube_scheduler(config));
    if (!is_etcd && !is_api && config->kubeconfig.empty() && config->api_endpoint.empty())
        return base::invalid_argument("--kubeconfig is required");
    return true;
}

void UpstreamProgram::follow_parent() {
    const auto is_ignored = [](int signal) {
        struct sigaction action {};
        ::sigaction(signal, nullptr, &action);
        return action.sa_handler == SIG_IGN;
    };
    // nohup ignores SIGHUP, and a script ignores SIGINT in what it starts with "&".
    if (::getsid(0) == ::getpid() || is_ignored(SIGHUP) || is_ignored(SIGINT)) return;
    // PR_SET_PDEATHSIG would also fire when the parent's thread ends.
    std::thread([parent = ::getppid()] {
        while (::getppid() == parent)
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
        LOG_WARN("main", "the parent process has exited; to outlive it, use setsid or nohup");
        ::kill(::getpid(), SIGTERM);
    }).detach();
}

}  // namespace tools
