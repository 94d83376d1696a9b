// `coxctl bench`: its flags, its targets and its progress.

#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <filesystem>
#include <span>

#include "base/counted.h"
#include "base/duration.h"
#include "hosts/local/temporary_cluster.h"
#include "hosts/node/host_store.h"
#include "hosts/system/progress.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/bench/report.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/store_client.h"

namespace tools::bench {
namespace {

// That a get workload puts first, if there are none yet.
constexpr std::int64_t kKeysToRead = 10'000;
constexpr std::int64_t kBytesToRead = 16 << 20;  // if the values are large

const std::map<std::string, Workload> kWorkloads = {
    {"put", Workload::kPut}, {"get", Workload::kGet}, {"watch", Workload::kWatch}};

struct Flags {
    std::vector<std::string> workloads = {"put", "get", "watch"};
    std::vector<int> clients = {1, 500};
    std::string duration = "3s";
    Options options;
    bool keeps_keys = false;
    std::vector<std::string> versus;
    net::TlsFiles versus_tls;
    std::string versus_user;
};

// The first signal ends the load, so that the keys can be removed. A second one ends the process.
void catch_interruptions() {
    struct sigaction action {};
    action.sa_handler = [](int) { g_is_interrupted = 1; };
    action.sa_flags = int(SA_RESETHAND | SA_RESTART);
    for (const int signal : {SIGINT, SIGTERM, SIGHUP})
        ::sigaction(signal, &action, nullptr);
    (void)std::signal(SIGPIPE, SIG_IGN);
}

// On a terminal, one line of standard error that is rewritten. Elsewhere, only its title.
class ProgressLine {
  public:
    explicit ProgressLine(std::string title) : title_(std::move(title)) {
        if (!is_terminal_) say("{}", title_);
    }
    ~ProgressLine() { show(""); }
    ProgressLine(const ProgressLine&) = delete;
    ProgressLine& operator=(const ProgressLine&) = delete;

    void update(std::int64_t count) { show(fmt::format("{}: {}", title_, with_commas(count))); }

  private:
    // Spaces erase the last text, because not every terminal knows an escape sequence for that.
    void show(const std::string& text) {
        const std::string erased(std::exchange(width_, text.size()), ' ');
        if (is_terminal_) (void)std::fputs(("\r" + erased + "\r" + text).c_str(), stderr);
    }

    std::string title_;
    std::size_t width_ = 0;  // of the text that is shown
    bool is_terminal_ = ::isatty(STDERR_FILENO) != 0;
};

class Datastore {
  public:
    // Fails unless each endpoint responds, and all belong to one cluster. `name` may be empty.
    static base::Result<Datastore> connect(const Target& target, std::string name) {
        std::optional<Membership> first;
        for (const net::Endpoint& endpoint : target.endpoints) {
            const auto list = known_members(target.only(endpoint));
            if (!list) return list.error().with_context(endpoint.to_string());
            if (!first) first = *list;
            if (list->cluster_id != first->cluster_id)
                return base::invalid_argument(
                    fmt::format("{0} and {1} belong to different clusters; to compare them, use "
                                "--endpoints {0} "
                                "--versus {1}",
                                target.endpoints[0].to_string(), endpoint.to_string()));
        }
        Datastore out(target);
        out.results_ = {.name = name.empty() ? target.endpoints[0].to_string() : std::move(name),
                        .members = first->nodes.size(),
                        .has_tls = target.tls.has_value(),
                        .prefix = out.load_.prefix()};
        return out;
    }

    const Results& results() const { return results_; }

    base::Status add_row(const std::string& workload, int clients, const Options& options) {
        const Workload kind = kWorkloads.at(workload);
        if (kind == Workload::kGet && load_.keys() == 0) {
            Options fill = options;
            fill.operations = std::min(kKeysToRead, kBytesToRead / (fill.value_bytes + 1) + 1);
            TRY_VOID(measure("Putting the keys to get", Workload::kPut, 100, fill));
        }
        const std::string what = workload + " with " + base::counted(clients, "client");
        TRY(Measurement measured, measure("Measuring " + what, kind, clients, options));
        if (measured.is_cut_short)
            say("{} ended early, so that {} stays far from its quota.", what, results_.name);
        if (measured.client_cpu_share > 0.9)
            say("{} kept coxctl's own core busy, so {} may be faster.", what, results_.name);
        results_.rows.push_back({workload, clients, std::move(measured)});
        return {};
    }

    base::Status remove_keys() {
        ProgressLine progress("Removing the keys from " + results_.name);
        progress.update(load_.keys());
        const base::Status removed = load_.remove_keys();
        if (removed) return {};
        return removed.error().with_context(
            fmt::format("{} may still have keys; remove them with coxctl del --prefix {}",
                        results_.name, load_.prefix()));
    }

  private:
    explicit Datastore(const Target& target) : load_(target) {}

    base::Result<Measurement> measure(const std::string& title, Workload workload, int clients,
                                      Options options) {
        ProgressLine progress(title + " on " + results_.name);
        options.on_progress = [&](std::int64_t count) {
            progress.update(count);
            return g_is_interrupted == 0;
        };
        return load_.measure(workload, clients, options);
    }

    Load load_;
    Results results_;
};

base::Result<Datastore> connect_versus(const Flags& flags) {
    if (flags.versus.size() == 1 && std::filesystem::is_directory(flags.versus[0])) {
        TRY(const Cluster cluster, Cluster::open(flags.versus[0]));
        return Datastore::connect(target_of(cluster), "");
    }
    TRY(const Target target, make_target(flags.versus, flags.versus_tls, flags.versus_user));
    return Datastore::connect(target, "");
}

base::Result<TemporaryCluster> start_temporary_cluster(bool has_tls) {
    say("Starting a temporary cluster of three members.");
    TRY(TemporaryCluster out,
        TemporaryCluster::start({.cluster = {.members = 3, .insecure = !has_tls}}));
    struct statfs disk {};
    if (::statfs(out.directory->path().c_str(), &disk) == 0 && disk.f_type == TMPFS_MAGIC)
        say("Its data is in memory, where fsync costs nothing. Set TMPDIR to measure a disk.");
    return out;
}

base::Status measure_all(std::vector<Datastore>& datastores, const Flags& flags) {
    // They take turns, because the machine may be slower a minute later.
    for (const std::string& workload : flags.workloads)
        for (const int clients : flags.clients)
            for (Datastore& datastore : datastores)
                TRY_VOID(datastore.add_row(workload, clients, flags.options));
    return {};
}

void print_results(const std::vector<Datastore>& datastores) {
    std::vector<Results> results;
    results.reserve(datastores.size());
    for (const Datastore& datastore : datastores)
        results.push_back(datastore.results());
    if (as_json())
        print_json(to_json(results));
    else
        fmt::print("{}", format_table(results));
#ifndef __OPTIMIZE__
    say("This build is not optimized, and several times slower than that of tools/dev build.");
#endif
}

base::Status run_bench(Flags flags) {
    TRY(flags.options.duration, base::parse_duration("--duration", flags.duration));
    std::vector<Datastore> datastores;
    if (!flags.versus.empty()) {
        TRY(auto versus, in_context(connect_versus(flags), "--versus"));
        datastores.push_back(std::move(versus));
    }
    std::optional<TemporaryCluster> temporary;
    // A variable may have been exported for daily work on a production datastore.
    if (std::ranges::none_of(std::array{"--cluster", "--endpoints", "--host-dir"}, has_flag)) {
        // A comparison is fair only if both or neither have TLS.
        TRY(temporary,
            start_temporary_cluster(datastores.empty() || datastores[0].results().has_tls));
    }
    TRY(const Target first, temporary ? target_of(temporary->cluster) : target());
    TRY(Datastore connected, Datastore::connect(first, temporary ? "the temporary cluster" : ""));
    datastores.insert(datastores.begin(), std::move(connected));

    // The temporary cluster is removed as a whole.
    const auto lasting = std::span(datastores).subspan(temporary ? 1 : 0);
    for (const Datastore& datastore : lasting)
        say("The keys on {} have the prefix {}.", datastore.results().name,
            datastore.results().prefix);
    catch_interruptions();
    base::Status outcome = measure_all(datastores, flags);
    for (Datastore& datastore : lasting) {
        const base::Status removed = flags.keeps_keys ? base::Status() : datastore.remove_keys();
        if (!removed && !outcome) say("coxctl: {}", outcome.error().message);
        if (!removed) outcome = removed;
    }
    if (outcome) print_results(datastores);
    return outcome;
}

void add_load_flags(CLI::App* command, Flags& flags) {
    Options& options = flags.options;
    constexpr int kMost = 1'000'000;
    command->add_option("workload", flags.workloads, "What to measure. Default: all three.")
        ->check(CLI::IsMember({"put", "get", "watch"}));
    command
        ->add_option("--clients", flags.clients,
                     "Numbers of concurrent requests. Each workload is measured with each number.")
        ->delimiter(',')
        ->check(CLI::Range(1, kMost))
        ->default_str("1,500");
    auto* duration =
        add_text(command, "--duration", flags.duration,
                 "Time for each row. A row ends earlier if it would fill the datastore.");
    command
        ->add_option("--operations", options.operations,
                     "Number of puts or gets for each row, instead of a duration.")
        ->check(CLI::Range(std::int64_t{1}, std::int64_t{1} << 31))
        ->excludes(duration);
    add_number(command, "--value-bytes", options.value_bytes,
               "Size of each value, which is random.", 0, 16 << 20);
    add_number(command, "--batch", options.batch, "Number of puts in each transaction.", 1, kMost);
    add_number(command, "--watchers", options.watchers, "Number of watches that receive each put.",
               1, kMost);
    add_number(command, "--connections", options.connections,
               "Number of connections, rounded up to a multiple of the endpoints.", 1, 1000);
    command->add_flag("--serializable", options.is_serializable,
                      "Read from each member's own data, without a quorum.");
    command->add_flag("--keep", flags.keeps_keys, "Do not remove the keys in the end.");
}

void add_versus_flags(CLI::App* command, Flags& flags) {
    auto* versus = add_list(command, "--versus", flags.versus,
                            "Also measure a second datastore: its endpoints, or the "
                            "directory of a local cluster.");
    const auto add = [&](const char* name, std::string& value, std::string_view like) {
        command->add_option(name, value, fmt::format("As {}, for the endpoints of --versus.", like))
            ->needs(versus);
    };
    add("--versus-cacert", flags.versus_tls.ca, "--cacert");
    add("--versus-cert", flags.versus_tls.certificate, "--cert");
    add("--versus-key-file", flags.versus_tls.key, "--key-file");
    add("--versus-user", flags.versus_user, "--user");
}

}  // namespace
}  // namespace tools::bench

void tools::add_bench_command(CLI::App& app) {
    auto flags = std::make_shared<bench::Flags>();
    CLI::App* command = store_command(
        app, "bench",
        "Measure the rates and latencies of puts, gets and watches. Without --cluster or "
        "--endpoints, it starts a temporary cluster. It works with any etcd v3 server.",
        [flags] { return bench::run_bench(*flags); });
    bench::add_load_flags(command, *flags);
    bench::add_versus_flags(command, *flags);
}
