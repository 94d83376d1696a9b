// `coxctl bench`: its flags, and the order of its steps.

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <cmath>
#include <filesystem>
#include <fstream>

#include "base/cgroup.h"
#include "base/duration.h"
#include "hosts/system/progress.h"
#include "tools/coxctl/bench/report.h"
#include "tools/coxctl/bench/runs.h"
#include "tools/coxctl/bench/servers.h"
#include "tools/coxctl/bench/values.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/unoptimized.h"

namespace tools::bench {
namespace {

// What is not set is up to the workload.
struct Flags {
    std::vector<std::string> workloads;
    std::string mix;
    std::optional<std::int64_t> keys;
    bool is_zipf = false;
    std::optional<int> value_bytes;
    std::optional<int> batch;
    std::optional<int> watchers;
    int connections = 12;
    bool is_serializable = false;

    std::vector<int> clients;
    std::vector<double> rates;
    std::string p99;
    std::string duration = "3s";
    std::string warmup;
    std::int64_t operations = 0;
    std::optional<int> threads;

    ServerFlags servers;
    std::string report;
    bool keeps_keys = false;
};

base::Result<std::vector<Workload>> workloads_of(const Flags& flags) {
    std::vector<Workload> out;
    const bool is_default = flags.workloads.empty() && !has_flag("--mix");
    for (const std::string& name :
         is_default ? std::vector<std::string>{"put", "get", "watch"} : flags.workloads)
        std::ranges::move(Workload::named(name), std::back_inserter(out));
    if (has_flag("--mix")) {
        TRY(Mix mix, in_context(Mix::parse(flags.mix), "--mix"));
        out.push_back({.name = "mix", .mix = std::move(mix)});
    }
    const bool has_watch_rows = std::ranges::any_of(out, &Workload::counts_events);
    for (Workload& workload : out) {
        if (workload.is_kubernetes != out[0].is_kubernetes ||
            workload.starts_pods() != out[0].starts_pods())
            return base::invalid_argument(
                fmt::format("{} and {} need different servers, so run them one after the other",
                            out[0].name, workload.name));
        const bool has_batches = workload.mix.is_only(Operation::kInsert) || workload.starts_pods();
        if (has_batches) workload.batch = flags.batch.value_or(workload.batch);
        if (flags.batch && !has_batches && workload.name != "get")
            return base::invalid_argument("--batch is for put, watch and pods, not for " +
                                          workload.name);
        if (flags.watchers && workload.starts_pods())
            return base::invalid_argument("--watchers is not for pods");
        if (workload.counts_events || !has_watch_rows)
            workload.watchers = flags.watchers.value_or(workload.watchers);
        if (workload.counts_events && workload.watchers == 0)
            return base::invalid_argument(workload.name + " needs at least one of --watchers");
        if (flags.is_zipf && workload.distribution == Distribution::kUniform)
            workload.distribution = Distribution::kZipf;
        workload.keys = flags.keys.value_or(workload.keys);
        workload.value_bytes = flags.value_bytes.value_or(workload.value_bytes);
        workload.operations = flags.operations;
        workload.connections = flags.connections;
        workload.is_serializable = flags.is_serializable;
    }
    return out;
}

base::Result<Plan> plan_of(const Flags& flags, const Workload& first) {
    // With a schedule, this only bounds the memory.
    constexpr int kScheduledClients = 10'000;
    constexpr int kMostThreads = 8;
    const bool is_scheduled = !flags.rates.empty() || !flags.p99.empty();
    if (std::ranges::any_of(flags.rates, [](double rate) { return std::isnan(rate); }))
        return base::invalid_argument("--rate: expected a number");
    if (is_scheduled && flags.clients.size() > 1)
        return base::invalid_argument(
            "with --rate or --p99, --clients takes one number: the most requests in progress");
    Plan out{.clients = flags.clients,
             .rates = flags.rates,
             .pace = {},
             .warms_up_all = !flags.warmup.empty()};
    out.peak_clients = first.is_kubernetes ? 50 : 500;
    if (is_scheduled && !out.clients.empty())
        out.peak_clients = std::min(out.peak_clients, out.clients[0]);
    if (out.clients.empty())
        out.clients =
            is_scheduled ? std::vector{kScheduledClients} : std::vector{1, out.peak_clients};
    TRY(out.pace.duration, base::parse_duration("--duration", flags.duration));
    TRY(out.pace.warmup, base::parse_duration("--warmup", out.warms_up_all ? flags.warmup : "1s"));
    const bool waits_for_pods = first.starts_pods() && !has_flag("--timeout-ms");
    out.pace.timeout = waits_for_pods ? std::chrono::minutes(10) : call_timeout();
    // The other cores are for servers on this machine.
    out.pace.threads =
        flags.threads.value_or(std::clamp(int(base::available_cores() / 2), 1, kMostThreads));
    return out;
}

base::Result<double> p99_ms_of(const Flags& flags) {
    if (flags.p99.empty()) return 0;
    const auto nanoseconds = base::parse_go_duration(flags.p99);
    if (nanoseconds.value_or(0) <= 0)
        return base::invalid_argument(
            fmt::format("--p99: expected a latency such as 10ms, but got {:?}", flags.p99));
    return to_ms(Nanos(*nanoseconds));
}

// The first signal ends the load, so that the keys can be removed. A second one ends the process.
void catch_interruptions() {
    struct sigaction action {};
    action.sa_handler = [](int) { g_is_interrupted = 1; };
    action.sa_flags = int(SA_RESETHAND | SA_RESTART);
    for (const int signal : {SIGINT, SIGTERM, SIGHUP})
        ::sigaction(signal, &action, nullptr);
    (void)std::signal(SIGPIPE, SIG_IGN);
}

void add_general_notes(Results* results) {
    for (const TargetResults& target : results->targets)
        if (const Description& it = target.description; it.reached_members < it.members)
            results->notes.push_back(
                fmt::format("The CPU time of {} is that of only {} of its {} members.", it.name,
                            it.reached_members, it.members));
    const auto is_unoptimized = [](const TargetResults& it) {
        return it.description.is_unoptimized;
    };
    if (!is_generator_optimized() || std::ranges::any_of(results->targets, is_unoptimized))
        results->notes.emplace_back(kUnoptimizedNote);
}

base::Status write_report(const std::string& path, const std::string& text,
                          std::ios::openmode mode) {
    if ((std::ofstream(path, mode) << text).flush()) return {};
    return base::errno_error(errno, "--report " + path);
}

// Before the load, whose results would be lost.
base::Status check_report(const std::string& path) {
    std::error_code ignored;
    const bool is_new = !std::filesystem::exists(std::filesystem::symlink_status(path, ignored));
    TRY_VOID(write_report(path, "", std::ios::app));
    if (is_new) std::filesystem::remove(path, ignored);
    return {};
}

base::Status show(const Results& results, const Flags& flags) {
    if (results.targets[0].rows.empty()) return {};
    base::Status written = flags.report.empty()
                               ? base::Status()
                               : write_report(flags.report, to_html(results), std::ios::trunc);
    try {
        if (as_json())
            print_json(to_json(results));
        else
            fmt::print("{}", format_table(results));
    } catch (const std::system_error& error) {
        // The terminal may be gone, and the keys are still to be removed.
        return base::internal_error(error.what());
    }
    for (const std::string& note : results.notes)
        say("{}", note);
    return written;
}

base::Status run_bench(const Flags& flags) {
    Results results;
    TRY(results.workloads, workloads_of(flags));
    TRY(results.p99_ms, p99_ms_of(flags));
    TRY(const Plan plan, plan_of(flags, results.workloads[0]));
    if (!flags.report.empty()) TRY_VOID(check_report(flags.report));
    Servers servers(flags.servers, results.workloads[0], plan.pace.timeout);
    TRY_VOID(servers.connect(&results.notes));
    for (const auto& subject : servers.subjects())
        results.targets.push_back({subject->description()});
    for (const auto& subject : servers.lasting())
        say("The {} on {} have the prefix {}.",
            results.workloads[0].is_kubernetes ? "ConfigMaps" : "keys", subject->description().name,
            subject->description().prefix);
    results.started_at = std::time(nullptr);
    results.cores = base::available_cores();
    add_general_notes(&results);
    catch_interruptions();

    base::Status outcome = measure_all(servers.subjects(), plan, &results);
    const auto keep_last_error = [&outcome](const base::Status& next) {
        if (!next && !outcome) say("coxctl: {}", outcome.error().message);
        if (!next) outcome = next;
    };
    keep_last_error(show(results, flags));
    for (const auto& subject : servers.lasting())
        if (!flags.keeps_keys) keep_last_error(subject->clean_up());
    return outcome;
}

constexpr int kMost = 1'000'000;

void add_workload_flags(CLI::App* command, Flags& flags) {
    command
        ->add_option("workload", flags.workloads, "What to measure. Default: put, get and watch.")
        ->check(CLI::IsMember(Workload::names()));
    command->add_option("--mix", flags.mix,
                        "A workload of your own, as in get=90,put=10. The operations are get, put, "
                        "insert, create, cas, rmw, range, delete, lease, watch, queue and lock.");
    command
        ->add_option("--keys", flags.keys,
                     "Number of keys, queues or locks from which operations choose.")
        ->check(CLI::Range(std::int64_t{1}, std::int64_t{1'000'000'000}));
    command->add_flag("--zipf", flags.is_zipf,
                      "Choose keys with a Zipf distribution, instead of a uniform one.");
    command
        ->add_option("--value-bytes", flags.value_bytes,
                     "Size of each value, which is random. Default: 256, or that of the workload.")
        ->check(CLI::Range(0, kMaxValueBytes));
    command
        ->add_option(
            "--batch", flags.batch,
            "Number of keys in each transaction of put and watch, or of pods in each Deployment.")
        ->check(CLI::Range(1, kMost));
    command
        ->add_option("--watchers", flags.watchers,
                     "Number of watches that receive each write. If watch is among the workloads, "
                     "only its writes. Default: 48 for watch.")
        ->check(CLI::Range(0, kMost));
    add_number(command, "--connections", flags.connections,
               "Number of connections, rounded up to a multiple of the endpoints.", 1, 1000);
    command->add_flag("--serializable", flags.is_serializable,
                      "Read from each member's own data, without a quorum.");
    add_number(command, "--nodes", flags.servers.nodes,
               "Number of hollow nodes for the workload pods.", 1, 5000);
}

void add_pace_flags(CLI::App* command, Flags& flags) {
    command
        ->add_option("--clients", flags.clients,
                     "Numbers of concurrent requests. Each workload is measured with each number. "
                     "Default: 1,500, and 1,50 for Kubernetes.")
        ->delimiter(',')
        ->check(CLI::Range(1, kMost));
    auto* rate = command
                     ->add_option("--rate", flags.rates,
                                  "Operations a second, sent on a schedule whatever the servers "
                                  "do. Each workload is measured at each rate.")
                     ->delimiter(',')
                     ->check(CLI::Range(0.01, 1e8));
    auto* p99 = command
                    ->add_option("--p99", flags.p99,
                                 "Find the highest rate at which the 99th percentile stays within "
                                 "this latency, such as 10ms.")
                    ->excludes(rate);
    auto* duration =
        add_text(command, "--duration", flags.duration,
                 "Time for each row. A row ends earlier if it would fill the datastore.");
    auto* warmup = command->add_option("--warmup", flags.warmup,
                                       "Time of load before each row that is not measured. "
                                       "Default: 1s, but none for put, get, watch and pods.");
    command
        ->add_option("--operations", flags.operations,
                     "Number of operations for each row, instead of a duration.")
        ->check(CLI::Range(std::int64_t{1}, std::int64_t{1} << 31))
        ->excludes(duration, warmup, p99);
    command
        ->add_option("--threads", flags.threads,
                     "Number of threads that send the load. Default: half of the cores, at most 8.")
        ->check(CLI::Range(1, 256));
}

void add_target_flags(CLI::App* command, Flags& flags) {
    command
        ->add_option("--kubeconfig", flags.servers.kubeconfig,
                     "Measure the API server of this kubeconfig's current context.")
        ->check(CLI::ExistingFile);
    auto* versus = add_list(command, "--versus", flags.servers.versus,
                            "Also measure a second cluster: its endpoints, its kubeconfig, or the "
                            "directory of a local cluster.");
    const auto add = [&](const char* name, std::string& value, std::string_view like) {
        command->add_option(name, value, fmt::format("As {}, for the endpoints of --versus.", like))
            ->needs(versus);
    };
    add("--versus-cacert", flags.servers.versus_tls.ca, "--cacert");
    add("--versus-cert", flags.servers.versus_tls.certificate, "--cert");
    add("--versus-key-file", flags.servers.versus_tls.key, "--key-file");
    add("--versus-user", flags.servers.versus_user, "--user");
    command->add_option("--report", flags.report,
                        "Also write the results to this file, as an HTML page with charts.");
    command->add_flag("--keep", flags.keeps_keys, "Do not remove the keys or objects in the end.");
}

}  // namespace
}  // namespace tools::bench

void tools::add_bench_command(CLI::App& app) {
    auto flags = std::make_shared<bench::Flags>();
    CLI::App* command =
        store_command(app, "bench",
                      "Measure the rates and latencies of any etcd v3 datastore or Kubernetes API "
                      "server. Without "
                      "--cluster, --endpoints or --kubeconfig, it starts a temporary cluster.",
                      [flags] { return bench::run_bench(*flags); });
    bench::add_workload_flags(command, *flags);
    bench::add_pace_flags(command, *flags);
    bench::add_target_flags(command, *flags);
}
