// coxswain: a Kubernetes master. Command line, wiring and signals; everything else stands in the
// rooms.

#include <fmt/format.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/prctl.h>
#include <sysexits.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <fstream>

#include "base/abandon.h"
#include "base/crash.h"
#include "base/huge_pages.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/memory.h"
#include "base/metrics.h"
#include "base/process_status.h"
#include "base/version.h"
#include "hosts/agent/node_agent.h"
#include "hosts/supervisor/role_supervisor.h"
#include "hosts/node/last_exit.h"
#include "hosts/node/lineage.h"
#include "hosts/node/self_restart.h"
#include "hosts/settings/trial.h"
#include "hosts/system/systemd_notify.h"
#include "kvstore/admin/data_directory.h"
#include "tools/coxswain/api_role.h"
#include "tools/coxswain/check_config.h"
#include "tools/coxswain/config.h"
#include "tools/coxswain/control_role.h"
#include "tools/coxswain/examples.h"
#include "tools/coxswain/host_role.h"
#include "tools/coxswain/simulate_command.h"
#include "tools/coxswain/store_role.h"
#include "tools/coxswain/upstream_program.h"
#include "tools/describe.h"
#include "tools/usage.h"
#include "tools/coxswain/flags.h"

// So that it does not pull glibc's allocator into a static program.
#pragma weak mallopt

namespace {

using tools::Config;

// For the processes of supervised roles.
std::vector<std::string> g_command_line;
// Of a control-plane node.
std::optional<tools::ConfigTrial> g_trial;
std::string g_host_directory, g_data_directory;
// Where the settings come from, once they are read.
tools::GivenSettings g_given;

int fail(const base::Error& cause) {
    base::Error error = tools::with_origin(cause, g_given);
    const bool is_removed = dynamic_cast<const tools::MemberRemoved*>(error.detail.get()) != nullptr;
    if (!g_host_directory.empty()) {
        // The datastore's own advice is for a member that coxctl has not set up.
        if (is_removed && !tools::replaced_by(g_data_directory))
            error.message = tools::kNodeWasRemoved;
        tools::save_fatal_error(g_host_directory, error.message);
    }
    fmt::print(stderr, "coxswain: {}\n", error.message);
    if (g_trial && g_trial->revert(error.message).value_or(false)) tools::restart_after_exit();
    // No restart can help. The unit lists this status in RestartPreventExitStatus.
    return is_removed && tools::has_service_manager() ? EX_CONFIG : 1;
}

// An exit status that TRY can return. It reports the error before the caller's roles are destroyed.
struct Exit {
    Exit(int code) : status(code) {}
    Exit(const base::Unexpected& failure) : status(fail(failure.error)) {}
    int status;
};

void block_signals(sigset_t* set) {
    sigemptyset(set);
    sigaddset(set, SIGINT);
    sigaddset(set, SIGTERM);
    // Before any thread is made, so that all of them have it.
    pthread_sigmask(SIG_BLOCK, set, nullptr);
    std::signal(SIGPIPE, SIG_IGN);
}

// `each_second` may be null.
void wait_for_signal(const sigset_t& set, void (*each_second)() = nullptr) {
    const timespec second{.tv_sec = 1};
    int signal = 0;
    while ((signal = sigtimedwait(&set, nullptr, each_second != nullptr ? &second : nullptr)) < 0)
        if (each_second != nullptr) each_second();
    base::g_is_exiting = true;
    LOG_INFO("main", "stopping on signal {}", signal);
}

// The process ends as on a signal: everything is stopped in order.
void stop_process() {
    kill(getpid(), SIGTERM);
}

void stop_removed_node() {
    if (!g_host_directory.empty()) tools::save_fatal_error(g_host_directory, tools::kNodeWasRemoved);
    stop_process();
}

// For --shutdown-delay-duration, and then until the clients of `api` have moved, or until the next
// signal.
void serve_on(const Config& config, const sigset_t& signals, const tools::ApiRole* api = nullptr) {
    const base::Millis delay = config.shutdown_delay;
    const bool waits = delay > delay.zero();
    // What was acknowledged is in the log.
    if (!waits && config.is_test_fixture) std::_Exit(0);
    if (!waits) return;
    LOG_INFO("main", "shutting down: readiness checks now fail; serving for another {}s",
             std::chrono::duration<double>(delay).count());
    timespec time{};
    time.tv_sec = delay.count() / 1000;
    time.tv_nsec = delay.count() % 1000 * 1'000'000;
    while (sigtimedwait(&signals, nullptr, &time) < 0 && api != nullptr && api->is_draining())
        time = {0, 20'000'000};
}

// An API server that has missed a change may accept credentials that were removed. False after a
// signal. `warning` is logged if the wait is long.
bool wait_until_current(const std::function<bool()>& is_current, const char* warning,
                        const sigset_t& signals) {
    constexpr int kQuickPolls = 600;
    for (std::int64_t polls = 0; !is_current(); ++polls) {
        if (polls == kQuickPolls) LOG_WARN("main", "{}", warning);
        const timespec pause{0, polls < kQuickPolls ? 5'000'000 : 50'000'000};
        if (sigtimedwait(&signals, nullptr, &pause) < 0) continue;
        base::g_is_exiting = true;
        return false;
    }
    return true;
}

// Null without --host-dir.
base::Result<std::unique_ptr<tools::HostRole>> keep_keys(const Config& config,
                                                         tools::StoreRole* store) {
    if (config.host_dir.empty()) return std::unique_ptr<tools::HostRole>();
    return tools::HostRole::start(config, store);
}

// The agent manages the config.yaml and the unit of `coxswain server`.
Config without_agent(Config config) {
    config.host_dir.clear();
    return config;
}

// As etcd, a member is ready once it serves. False after a signal.
bool notify_when_serving(tools::StoreRole& store, const sigset_t& signals) {
    if (!tools::has_service_manager()) return true;
    auto extended = std::chrono::steady_clock::now();
    const auto serves = [&] {
        // Fetching a large database may take longer than the unit's start timeout.
        const auto now = std::chrono::steady_clock::now();
        if (now - extended > std::chrono::seconds(5) && store.has_leader()) {
            extended = now;
            tools::notify_service_manager("EXTEND_TIMEOUT_USEC=30000000");
        }
        return store.serves();
    };
    if (!wait_until_current(serves, "this member is not ready: it waits for a quorum and its data",
                            signals))
        return false;
    tools::notify_service_manager("READY=1");
    return true;
}

// Without exiting, because etcd's units do not restart a process that exits by itself.
int restart_in_place() {
    std::vector<char*> argv(g_command_line.size() + 1);
    std::ranges::transform(g_command_line, argv.begin(), [](auto& word) { return word.data(); });
    ::execvp(argv[0], argv.data());
    return fail(base::errno_error(errno, "cannot restart " + g_command_line.front()));
}

Exit serve_store(const Config& config, const sigset_t& signals, std::atomic<bool>& restarts) {
    TRY(const auto store, tools::StoreRole::start(without_agent(config)));
    store->on_end(stop_process, [&restarts] {
        if (base::g_is_exiting) return;
        restarts = true;
        stop_process();
    });
    TRY(const auto keys, keep_keys(config, store.get()));
    if (notify_when_serving(*store, signals)) wait_for_signal(signals);
    store->leave();
    if (!restarts) serve_on(config, signals);
    return 0;
}

Exit run_store(const Config& config, const sigset_t& signals) {
    std::atomic<bool> restarts = false;
    const int status = serve_store(config, signals, restarts).status;
    return restarts && status == 0 ? restart_in_place() : status;
}

Exit run_apiserver(const Config& config, const sigset_t& signals) {
    TRY(const auto keys, keep_keys(config, nullptr));
    if (keys && !wait_until_current([&] { return keys->has_caught_up(); },
                                    "the API server waits for the keyring: the datastore at "
                                    "--store needs a quorum, and must trust --host-dir's keys",
                                    signals))
        return 0;
    TRY(const auto api, tools::ApiRole::start(config, nullptr));
    constexpr tools::ControlRole::Parts kAll{
        .controllers = true, .scheduler = true, .hollow_nodes = true};
    TRY(const auto control, config.embeds_nodes
                                ? tools::ControlRole::start(config, kAll, {.api = api.get()})
                                : nullptr);
    wait_for_signal(signals);
    if (control) TRY_VOID(control->failure());
    api->leave(true);
    serve_on(config, signals, api.get());
    return 0;
}

base::Result<std::unique_ptr<tools::RoleSupervisor>> supervise_roles(const tools::Config& config,
                                                                     tools::ApiRole& api,
                                                                     tools::StoreRole& store) {
    TRY_VOID(tools::ControlRole::check(config));
    return tools::RoleSupervisor::start(
        {.member = config.name,
         .lease_duration = std::chrono::seconds(config.election.lease_seconds),
         .argv = g_command_line,
         .api_ready = [&api] { return api.ready(); },
         .role_access = [&api](const tools::ElectedRole& role) { return api.role_access(role); },
         .api_client = [&api](const tools::ElectedRole& role) { return api.client(role, {}); },
         .store_client = [&store](base::Loop& loop) { return store.client(loop); }});
}

// A standby or an arbiter. It keeps up to date what it needs to become a control-plane node.
int run_without_api(const sigset_t& signals, tools::StoreRole& store, tools::HostRole* keys) {
    if (store.agent() != nullptr) store.agent()->note_started();
    tools::notify_service_manager("READY=1");
    // It serves no clients, so memory counts for more than the page faults.
    wait_for_signal(signals, base::release_free_memory);
    store.leave();
    if (keys != nullptr) keys->stop();
    store.stop();
    return 0;
}

// Returns early when a signal is pending.
void notify_when_ready(tools::ApiRole& api) {
    if (!tools::has_service_manager()) return;
    while (!api.ready()) {
        sigset_t pending;
        sigpending(&pending);
        if (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1) return;
        ::usleep(50'000);
    }
    tools::notify_service_manager("READY=1");
}

Exit run_server(const Config& config, const sigset_t& signals) {
    TRY(const auto store, tools::StoreRole::start(config));
    if (!g_host_directory.empty()) tools::save_fatal_error(g_host_directory, "");
    store->on_end(stop_removed_node, tools::restart_self);
    TRY(const auto keys, keep_keys(config, store.get()));
    if (!config.serves_api()) return run_without_api(signals, *store, keys.get());
    tools::NodeAgent* agent = store->agent();
    if (agent != nullptr &&
        !wait_until_current([agent] { return agent->may_serve(); },
                            "the API server waits for a quorum, and for this node to have the "
                            "current cluster specification; see coxctl doctor",
                            signals))
        return 0;
    TRY(const auto api, tools::ApiRole::start(config, store.get()));
    std::unique_ptr<tools::RoleSupervisor> supervisor;
    std::unique_ptr<tools::ControlRole> control;
    if (config.isolates_roles()) {
        TRY(supervisor, supervise_roles(config, *api, *store));
    } else {
        TRY(control, tools::ControlRole::start(config, {.controllers = true, .scheduler = true},
                                               {.api = api.get(), .store = store.get()}));
    }
    if (agent != nullptr) agent->note_started();
    notify_when_ready(*api);
    wait_for_signal(signals);
    tools::notify_service_manager("STOPPING=1");
    // Leases are given back first, so that another master takes over at once.
    if (supervisor) supervisor->stop();
    if (control) control->stop();
    api->leave(store->has_peers());
    store->leave();
    serve_on(config, signals, api.get());
    api->stop();
    if (keys) keys->stop();
    store->stop();
    return 0;
}

// `coxswain __rehearsal`, with the flags of `server`, for `coxctl migrate check`. Controllers and a
// scheduler would act on the real cluster's webhooks, extenders and aggregated API servers.
Exit run_rehearsal(const Config& config, const sigset_t& signals) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::ofstream("/proc/self/oom_score_adj") << 1000;
    TRY(const auto store, tools::StoreRole::start(without_agent(config)));
    TRY(const auto keys, tools::HostRole::start(config, store.get()));
    TRY(const auto api, tools::ApiRole::start(config, store.get()));
    wait_for_signal(signals);
    return 0;
}

template <tools::ControlRole::Parts parts>
Exit run_control(const Config& config, const sigset_t& signals) {
    TRY(const auto control, tools::ControlRole::start(config, parts, {}));
    wait_for_signal(signals);
    TRY_VOID(control->failure());
    return 0;
}

// `coxswain __controllers` or `__scheduler`, with the flags of the server that started it.
Exit run_supervised(tools::ConfigReader& reader, const sigset_t& signals, bool is_scheduler) {
    TRY(const auto channel, tools::RoleChannel::inherit());
    pthread_setname_np(pthread_self(), is_scheduler ? "coxswain-sched" : "coxswain-ctrl");
    // When memory runs out, the kernel kills this process before the store's.
    std::ofstream("/proc/self/oom_score_adj") << 1000;
    TRY_VOID(tools::complete(reader, 0));
    TRY(const auto control,
        tools::ControlRole::start(reader.config,
                                  {.controllers = !is_scheduler, .scheduler = is_scheduler},
                                  {.supervisor = channel.get()}));
    int signal = 0;
    sigwait(&signals, &signal);
    base::g_is_exiting = true;
    return 0;
}

struct Command {
    const char* name;
    const char* help;
    tools::Commands id;
    Exit (*run)(const Config&, const sigset_t&);
};

const Command kCommands[] = {
    {"server",
     "Run a complete control-plane node: datastore, API server, scheduler and controllers.",
     tools::subcommand::kServer,
     run_server},
    {"store",
     "Run only a datastore member, which serves the etcd v3 API.",
     tools::subcommand::kStore,
     run_store},
    {"apiserver",
     "Run only the API server, against an external datastore.",
     tools::subcommand::kApiServer,
     run_apiserver},
    {"controllers",
     "Run only the controllers, against an external API server.",
     tools::subcommand::kControllers,
     run_control<tools::ControlRole::Parts{.controllers = true}>},
    {"scheduler",
     "Run only the scheduler, against an external API server.",
     tools::subcommand::kScheduler,
     run_control<tools::ControlRole::Parts{.scheduler = true}>},
    {"hollow-nodes",
     "Run simulated nodes, which register and report pod status without running containers.",
     tools::subcommand::kHollowNodes,
     run_control<tools::ControlRole::Parts{.hollow_nodes = true}>},
};

constexpr const char* kTranslateHelp =
    "Print the config file that matches upstream command lines, which are separated by --.";

std::string version_line() {
    return fmt::format("coxswain {}", base::kVersion.text);
}

Exit run_command(const Command& command, tools::ConfigReader& reader, const sigset_t& signals) {
    const Config& config = reader.config;
    g_given = reader.given();
    if (command.run == run_server && !config.host_dir.empty()) {
        g_host_directory = config.host_dir;
        g_data_directory = config.store.data_dir;
        TRY_VOID(g_trial.emplace(config.host_dir).count_start());
    }
    TRY_VOID(tools::complete(reader, command.id));
    TRY_VOID(tools::HostRole::prepare(config));
    TRY_VOID(tools::validate(config, command.id));
    LOG_INFO("main", "starting {}", version_line());
    if (api::emulated_release() != api::kNewestRelease)
        LOG_INFO("main", "emulating Kubernetes {}", api::emulated_release().text());
    base::metrics()
        .gauge("coxswain_build_info", "Always 1. The labels identify the release.",
               {{"commit", std::string(base::kVersion.commit)},
                {"version", std::string(base::kVersion.text)}})
        .set(1);
    base::add_condition_metrics(&base::metrics());
    if ((command.id & tools::subcommand::kWithApi) != 0 && base::anonymous_memory_bytes() == 0)
        LOG_WARN("main", "/proc is not mounted, so --memory-limit cannot be enforced");
    return command.run(config, signals);
}

Exit run_as(const tools::UpstreamProgram& program) {
    const Command& command =
        *std::ranges::find(kCommands, std::string_view(program.command), &Command::name);
    sigset_t signals;
    block_signals(&signals);
    CLI::App app;
    tools::CommandFlags flags(app, command.id | program.own_flags, command.name);
    TRY(const bool runs, program.configure(std::span(g_command_line).subspan(1), app, flags));
    if (!runs) return 0;
    if (flags.reader().config.is_test_fixture)
        tools::UpstreamProgram::follow_parent();
    else
        base::use_huge_pages_when_busy();
    return run_command(command, flags.reader(), signals);
}

// For a command line that runs nothing: it asks for help or a description, or names no command.
int describe_all(int argc, char** argv) {
    CLI::App app{
        "Run a Kubernetes control plane and its datastore from one binary. To set up and operate a "
        "cluster, use coxctl, as in: coxctl init --worker",
        "coxswain"};
    app.require_subcommand(1);
    std::list<tools::CommandFlags> flags;
    for (const auto& command : kCommands)
        flags.emplace_back(*app.add_subcommand(command.name, command.help), command.id, command.name);
    simulate::Command simulation;
    tools::add_flags(*app.add_subcommand("simulate", tools::kSimulateHelp), simulation);
    app.add_subcommand("translate-flags", kTranslateHelp);
    tools::format_help(app);
    tools::add_examples(app, tools::kCoxswainExamples);
    if (tools::asks_for_description(argc, argv))
        return tools::describe(app, 8, version_line(), argc, argv);
    std::vector<std::string> words(argv + 1, argv + argc);
    if (!words.empty() && words.front() == "help") {
        words.erase(words.begin());
        words.emplace_back("--help");
    }
    try {
        app.parse(std::vector(words.rbegin(), words.rend()));
    } catch (const CLI::ParseError& error) {
        return tools::print_parse_result(app, error, [](const CLI::App&, const std::string& word) {
            return word == "init" || word == "join" ? "Did you mean coxctl " + word + "?" : "";
        });
    }
    return tools::print_usage_error("coxswain", "the command must come first");
}

}  // namespace

int main(int argc, char** argv) {
    // Few arenas: memory that one loop frees is there for the others, and an idle member stays
    // small.
    if (mallopt != nullptr) mallopt(M_ARENA_MAX, 2);
    base::install_crash_handler(argv[0]);
    g_command_line.assign(argv, argv + argc);
    base::published_status().lock()->release = base::kVersion.text;
    if (const auto program = tools::UpstreamProgram::find(argv[0])) return run_as(*program).status;
    const std::string_view first = argc > 1 ? argv[1] : "";
    if (first == "--version" || first == "version") return fmt::print("{}\n", version_line()), 0;
    const bool inspects = first == "__inspect-config";
    if ((first == "__check-config" || inspects) && argc == 4) {
        // The sockets of the server that has started this check.
        ::closefrom(STDERR_FILENO + 1);
        std::signal(SIGPIPE, SIG_IGN);
        const auto valid = tools::check_server_config(argv[2], argv[3], inspects);
        return valid ? 0 : (fmt::print("{}", valid.error().message), 1);
    }
    if (first == "__validate-objects" && argc == 4) {
        const auto release = api::parse_release(argv[3]);
        const auto errors = release ? tools::validate_objects(argv[2], *release) : release.error();
        return fmt::print("{}", errors ? *errors : errors.error().message), errors ? 0 : 1;
    }
    if (first == "__fixture" && argc == 3) return tools::print_fixture(argv[2]);
    if (first == "simulate") return tools::run_simulate(argc - 1, argv + 1);
    if (first == "translate-flags" && argc == 2)
        return tools::print_usage_error("coxswain translate-flags",
                                        "give the command line of an upstream program");
    if (first == "translate-flags" && !(argc == 3 && argv[2][0] == '-')) {
        const auto text =
            hosts::upstream_flags::config_from_command_lines(std::span(g_command_line).subspan(2));
        if (!text) return fail(text.error());
        return fmt::print("{}", *text), 0;
    }
    const bool is_supervised = first == "__controllers" || first == "__scheduler";
    const bool is_rehearsal = first == "__rehearsal";
    for (Command command : kCommands) {
        if (command.name != (is_supervised || is_rehearsal ? "server" : first)) continue;
        if (is_rehearsal) command.run = run_rehearsal;
        CLI::App app{command.help, std::string("coxswain ") + command.name};
        tools::CommandFlags flags(app, command.id, command.name);
        tools::ConfigReader& reader = flags.reader();
        auto arguments = reader.upstream().adapt(std::span(g_command_line).subspan(2));
        if (!arguments) return tools::print_usage_error(app.get_name(), arguments.error().message);
        try {
            const auto words = tools::split_empty_values(app, *arguments);
            app.parse(std::vector(words.rbegin(), words.rend()));
        } catch (const CLI::ParseError& error) {
            tools::format_help(app);
            tools::add_examples(app, tools::kCoxswainExamples);
            return tools::print_parse_result(app, error);
        }
        // An error starts with the flag, the variable or the file that has the value.
        if (const auto read = flags.read(); !read)
            return read.error().message.starts_with("--")
                       ? tools::print_usage_error(app.get_name(), read.error().message)
                       : fail(read.error());
        sigset_t signals;
        block_signals(&signals);
        base::use_huge_pages_when_busy();
        if (is_supervised) return run_supervised(reader, signals, first == "__scheduler").status;
        for (const auto& note : reader.upstream().notes())
            LOG_INFO("main", "{}", note);
        return run_command(command, reader, signals).status;
    }
    return describe_all(argc, argv);
}
