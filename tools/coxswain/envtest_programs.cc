#include "tools/coxswain/envtest_programs.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <csignal>
#include <cstdio>

#include "api/scheme.h"
#include "base/log.h"
#include "kvstore/node.h"
#include "tools/coxswain/api_role.h"
#include "tools/coxswain/control_role.h"
#include "tools/coxswain/envtest_flags.h"
#include "tools/coxswain/store_role.h"

namespace tools {

namespace {

constexpr std::string_view kApiserver = "kube-apiserver", kEtcd = "etcd";

std::string_view base_name(std::string_view path) {
    return path.substr(path.rfind('/') + 1);
}

// When the process ends: somebody says so, or nobody is left who could.
class End {
  public:
    // Before any thread is made: all of them leave the signals to this one.
    End() : parent_(::getppid()) {
        sigemptyset(&signals_);
        sigaddset(&signals_, SIGINT);
        sigaddset(&signals_, SIGTERM);
        pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
        std::signal(SIGPIPE, SIG_IGN);
    }
    // The kernel could send a signal, but it does so when the thread ends that started us, too.
    // Then at once: what was acknowledged is in the log, and a test does not wait for clients.
    [[noreturn]] void wait() const {
        constexpr timespec kPause{0, 100'000'000};
        while (::getppid() == parent_ && sigtimedwait(&signals_, nullptr, &kPause) < 0) {
        }
        std::_Exit(0);
    }

  private:
    pid_t parent_;
    sigset_t signals_{};
};

base::Status run_apiserver(const Config& config) {
    const End end;
    TRY_VOID(validate(config, {.store_client = true, .api = true}));
    TRY(const auto api, ApiRole::start(config, nullptr));
    std::unique_ptr<ControlRole> control;
    if (config.hollow.count > 0) {
        TRY(control, ControlRole::start(
                         config, {.controllers = true, .scheduler = true, .hollow_nodes = true},
                         {.api = api.get()}));
    }
    end.wait();
}

base::Status run_etcd(const Config& config) {
    const End end;
    TRY_VOID(validate(config, {.store = true}));
    TRY(const auto store, StoreRole::start(config));
    end.wait();
}

// etcd takes its flags with one dash, too.
std::vector<std::string> words(int argc, char** argv) {
    std::vector<std::string> out;
    for (int i = argc - 1; i > 0; --i) {  // as CLI11 wants them
        const std::string_view word = argv[i];
        const bool one_dash = word.size() > 2 && word[0] == '-' && word[1] != '-';
        std::string argument = (one_dash ? "-" : "") + std::string(word);
        // Earlier releases accepted these empty values, and a separate value for these booleans.
        if (argument == "--service-node-port-range=" || argument == "--event-ttl=") continue;
        if ((argument == "--allow-privileged" || argument == "--enable-bootstrap-token-auth") &&
            !out.empty() && !out.back().starts_with('-')) {
            argument.append("=").append(out.back());
            out.pop_back();
        }
        if (!argument.empty()) out.push_back(std::move(argument));
    }
    return out;
}

// Comes back from `go` only when that fails.
template <class Flags>
int run(std::string_view name, int argc, char** argv, void (*add)(CLI::App&, Config&, Flags&),
        base::Status (*go)(const Config&)) {
    CLI::App app{"Run Coxswain as a drop-in replacement for this binary in tests.",
                 std::string(name)};
    Config config;
    Flags flags;
    add(app, config, flags);
    app.set_version_flag(
        "--version", name == kEtcd ? fmt::format("etcd Version: {}", kvstore::Node::kEtcdVersion)
                                   : fmt::format("Kubernetes {}", api::kKubernetesVersion));
    try {
        app.parse(words(argc, argv));
    } catch (const CLI::ParseError& e) {
        return app.exit(e);
    }
    apply_diagnostics(app, config, std::string(name));
    config.serving.controllers_port = config.serving.scheduler_port = 0;  // tests run side by side
    base::Status done = complete(&config, flags);
    if (done) done = go(config);
    fmt::print(stderr, "{}: {}\n", name, done.error().message);
    return 1;
}

}  // namespace

bool is_envtest_program(std::string_view argv0) {
    return base_name(argv0) == kApiserver || base_name(argv0) == kEtcd;
}

int run_envtest_program(int argc, char** argv) {
    if (base_name(argv[0]) == kEtcd) return run(kEtcd, argc, argv, add_etcd_flags, run_etcd);
    return run(kApiserver, argc, argv, add_kube_apiserver_flags, run_apiserver);
}

}  // namespace tools
