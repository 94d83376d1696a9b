#include "tools/coxctl/chaos/chaos.h"

#include <csignal>
#include <filesystem>

#include "base/file.h"
#include "base/random.h"
#include "hosts/local/temporary_cluster.h"
#include "hosts/system/retry.h"
#include "tools/coxctl/chaos/deployment.h"
#include "tools/coxctl/chaos/workload.h"

namespace tools::chaos {
namespace {

using std::chrono::steady_clock;

// Each round has its own history. That bounds the memory of a long test, and a round ends before
// the API server compacts the revisions that its check reads.
constexpr base::Millis kRoundLength{60'000};
// How long the cluster may take to elect a leader, to get a member back, or to end a rollout.
constexpr base::Millis kPatience{30'000};

class Test {
  public:
    Test(Cluster& cluster, const Options& options)
        : cluster_(cluster), options_(options), random_(options.seed) {}

    Report run() {
        const auto end = steady_clock::now() + options_.duration;
        int round = 0;
        do
            run_round(++round, std::min(end, steady_clock::now() + kRoundLength));
        while (steady_clock::now() < end && report().has_passed());
        note(&deployment_,
             retry_for(kPatience, [&] { return check_converged(cluster_, rollout_); }));
        return report();
    }

    // The operations of the last round, one on each line.
    const std::string& operations() const { return operations_; }

  private:
    struct Kind {
        bool is_kill = false;
        bool hits_leader = false;
    };

    static void note(history::Violations* violations, const base::Status& status) {
        if (!status) violations->push_back(status.error().message);
    }
    static void note(history::Violations* violations, const history::Violations& more) {
        violations->insert(violations->end(), more.begin(), more.end());
    }

    // Each kind comes once before any comes again.
    Kind next_kind() {
        if (kinds_.empty()) kinds_ = {{true, true}, {true, false}, {false, true}, {false, false}};
        std::swap(kinds_[random_.below(kinds_.size())], kinds_.back());
        const Kind out = kinds_.back();
        kinds_.pop_back();
        return out;
    }

    // A paused member is not asked, because it would not respond.
    base::Result<const ClusterMember*> find_leader(const ClusterMember* down) const {
        return retry_for(kPatience, [&]() -> base::Result<const ClusterMember*> {
            for (const ClusterMember& member : cluster_.members())
                if (&member != down && cluster_.status(member).leader) return &member;
            return base::unavailable("the cluster has no leader");
        });
    }

    static base::Status await_writes(Workload& workload) {
        const auto now = steady_clock::now();
        return retry_for(kPatience, [&] { return workload.check_writes_since(now); });
    }

    // The member's controllers and scheduler are in its process group, and stop with it.
    base::Status signal_member(const ClusterMember& member, int signal) const {
        const int pid = cluster_.daemon(member.name).pid();
        if (pid != 0 && ::kill(-pid, signal) == 0) return {};
        return base::unavailable(member.name + " has exited");
    }

    // Takes the member down for the fault's duration, or until there is a leader if that is later.
    base::Status take_down(const ClusterMember& member, bool is_kill, Fault* fault) {
        const auto began = steady_clock::now();
        TRY_VOID(signal_member(member, is_kill ? SIGKILL : SIGSTOP));
        std::this_thread::sleep_for(fault->duration);
        const auto leader = find_leader(&member);
        fault->duration = std::chrono::round<base::Millis>(steady_clock::now() - began);
        if (is_kill) TRY_VOID(cluster_.daemon(member.name).stop(SIGKILL));
        TRY_VOID(is_kill ? cluster_.start_member(member) : signal_member(member, SIGCONT));
        TRY_VOID(leader);
        fault->leader = (*leader)->name;
        return {};
    }

    base::Status inject_fault(Workload& workload) {
        const Kind kind = next_kind();
        const auto& members = cluster_.members();
        const std::size_t to_follower = random_.between(1, members.size() - 1);
        Fault fault{.action = kind.is_kill ? "kill" : "pause",
                    .role = kind.hits_leader ? "leader" : "follower",
                    .duration = base::Millis(random_.between(1000, 2500))};
        TRY(const ClusterMember* leader, find_leader(nullptr));
        const ClusterMember* member =
            kind.hits_leader ? leader
                             : &members[(leader - members.data() + to_follower) % members.size()];
        fault.member = member->name;
        // So that the fault meets a rollout in progress.
        rollout_ = {.number = rollout_.number + 1, .replicas = int(random_.between(3, 10))};
        TRY_VOID(start_rollout(cluster_, rollout_));
        workload.reset_waits();
        base::Status recovered = take_down(*member, kind.is_kill, &fault);
        if (recovered) recovered = cluster_.wait_ready(kPatience);
        if (recovered) recovered = await_writes(workload);
        if (!recovered)
            return recovered.error().with_context(
                fmt::format("{} {} {}", fault.action, fault.role, fault.member));
        fault.is_new_leader = fault.leader != leader->name;
        const Waits waits = workload.longest_waits(*member);
        fault.datastore_wait = waits.datastore;
        fault.kubernetes_wait = waits.kubernetes;
        options_.on_fault(faults_.emplace_back(std::move(fault)));
        // The clients that left the member return to it.
        std::this_thread::sleep_for(base::Millis(500));
        return {};
    }

    void run_round(int round, base::SteadyTime end) {
        Workload workload(cluster_, round, options_.seed);
        base::Status status = await_writes(workload);
        for (bool is_first = true; status && (is_first || steady_clock::now() < end);
             is_first = false)
            status = inject_fault(workload);
        note(&recovery_, status);
        check(workload.finish());
    }

    void check_operations(const std::vector<linearizable::Operation>& operations) {
        note(&linearizability_, history::check_linearizable(operations));
        operation_count_ += operations.size();
        write_count_ += std::ranges::count_if(operations, history::is_acknowledged_write);
        for (const linearizable::Operation& operation : operations)
            operations_ += to_string(operation) + "\n";
    }

    void check(const Workload::Recordings& recordings) {
        const auto note_unchecked = [](std::initializer_list<history::Violations*> checks,
                                       const base::Error& error) {
            for (history::Violations* violations : checks)
                note(violations, error.with_context("this could not be checked"));
        };
        operations_.clear();
        if (const auto& datastore = recordings.datastore) {
            check_operations(datastore->operations);
            note(&lost_writes_, history::check_no_write_is_lost(*datastore));
            note(&watches_, history::check_watches(*datastore));
            watch_count_ += datastore->watches.size();
        } else {
            note_unchecked({&linearizability_, &lost_writes_, &watches_}, datastore.error());
        }
        if (const auto& kubernetes = recordings.kubernetes) {
            check_operations(kubernetes->operations);
            note(&lost_writes_, kubernetes->lost_writes);
        } else {
            note_unchecked({&linearizability_, &lost_writes_}, kubernetes.error());
        }
    }

    Report report() const {
        const auto count = [](std::size_t number, const char* noun) {
            return fmt::format("{}: {}", noun, number);
        };
        return {.faults = faults_,
                .checks = {{"recovery", "The cluster recovered from each fault",
                            count(faults_.size(), "faults"), recovery_},
                           {"linearizability", "The history is linearizable",
                            count(operation_count_, "operations"), linearizability_},
                           {"durability", "No acknowledged write is lost",
                            count(write_count_, "writes"), lost_writes_},
                           {"watches", "Watch events are in order, without gaps or repeats",
                            count(watch_count_, "watches"), watches_},
                           {"deployment", "The Deployment converged",
                            count(rollout_.number, "rollouts"), deployment_}}};
    }

    Cluster& cluster_;
    const Options& options_;
    base::Random random_;
    std::vector<Kind> kinds_;
    Rollout rollout_;
    std::vector<Fault> faults_;
    history::Violations recovery_, linearizability_, lost_writes_, watches_, deployment_;
    std::size_t operation_count_ = 0, write_count_ = 0, watch_count_ = 0;
    std::string operations_;
};

// Returns a new directory beside the cluster's.
base::Result<std::string> save_evidence(const TemporaryCluster& temporary,
                                        const std::string& operations) {
    std::string directory = std::filesystem::path(temporary.directory->path())
                                .replace_filename("coxswain-chaos-XXXXXX");
    if (::mkdtemp(directory.data()) == nullptr) return base::errno_error(errno, directory);
    for (const ClusterMember& member : temporary.cluster.members()) {
        TRY(const std::string log, base::read_file(temporary.cluster.daemon(member.name).log()));
        TRY_VOID(base::write_file_atomic(fmt::format("{}/{}.log", directory, member.name), log));
    }
    TRY_VOID(base::write_file_atomic(directory + "/operations.txt", operations));
    return directory;
}

}  // namespace

bool Report::has_passed() const {
    return std::ranges::all_of(checks, [](const Check& check) { return check.violations.empty(); });
}

base::Result<Report> run(const Options& options) {
    TRY(TemporaryCluster temporary,
        TemporaryCluster::start({.cluster = {.members = 3, .hollow_nodes = 3}}));
    Test test(temporary.cluster, options);
    Report report = test.run();
    if (report.has_passed()) return report;
    if (const auto saved = save_evidence(temporary, test.operations()))
        report.evidence = *saved;
    else
        say("coxctl: cannot save the logs: {}", saved.error().message);
    return report;
}

}  // namespace tools::chaos
