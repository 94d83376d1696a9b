#include "kvstore/node/hash_check.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/metrics.h"
#include "raft/core/core.h"

namespace kvstore {
namespace {

base::Counter& hash_checks(const char* result) {
    return base::metrics().counter("coxswain_hash_checks_total",
                                   "Number of comparisons of this member's data with that of the "
                                   "others, by result.",
                                   {{"result", result}});
}

}  // namespace

Agreement compare_digests(const Digest& own, const std::map<raft::NodeId, Digest>& reports,
                          const std::set<raft::NodeId>& copies, const raft::Config& config) {
    const auto has = [&](raft::NodeId member, const Digest& digest) {
        const auto found = reports.find(member);
        return found != reports.end() && found->second == digest;
    };
    const auto agrees = [&](const raft::Peer& peer) { return peer.learner || has(peer.id, own); };
    if (std::ranges::all_of(config.members(), agrees)) return Agreement::kAgreed;
    Agreement out = Agreement::kUnknown;
    for (const auto& report : reports) {
        const bool has_quorum = config.majority([&](raft::NodeId voter) {
            return has(voter, report.second) && !copies.contains(voter);
        });
        if (has_quorum) return report.second == own ? Agreement::kAgreed : Agreement::kOutvoted;
        if (report.second != own && config.is_voter(report.first)) out = Agreement::kDisputed;
    }
    return out;
}

HashCheck::HashCheck(Timers& timers, Machine& machine, Replica& replica, Options options)
    : machine_(machine),
      replica_(replica),
      options_(std::move(options)),
      replayed_to_(replica.core().log().last_index()),
      timer_(timers.make_timer()),
      due_ms_(machine.now_ms() + interval_ms() / 10) {
    for (const char* result : {"agreed", "disputed", "outvoted"})
        hash_checks(result);
    machine_.on_hash_check = [this] { begin_round(); };
    machine_.on_hash_report = [this](const HashReport& report) {
        if (report.index() != round_.index.value()) return;
        if (std::max(report.version(), 1U) != kHashVersion) return;
        if (report.is_copy()) round_.copies.insert(raft::NodeId(report.member()));
        round_.reports[raft::NodeId(report.member())] = {report.revision(), report.hash()};
        judge();
    };
    timer_->every(options_.interval / 60, [this] { tick(); });
}

HashCheck::~HashCheck() {
    machine_.on_hash_check = nullptr;
    machine_.on_hash_report = nullptr;
}

std::int64_t HashCheck::interval_ms() const {
    return std::max<std::int64_t>(options_.interval.count(),
                                  (machine_.database().approximate_size() >> 20) * 1000);
}

void HashCheck::tick() {
    if (replica_.leader() == raft::kNobody) return;
    const std::int64_t now = machine_.now_ms();
    if (round_.agreement == Agreement::kDisputed && now - round_.began_ms > interval_ms() / 2) {
        LOG_ERROR("kvstore",
                  "the members hold different data at revision {}, and no quorum agrees, so none "
                  "of them repairs itself; compare them with coxctl hash",
                  round_.own->revision);
        hash_checks("disputed").add();
        round_ = {};
        raise_alarm();
    }
    if (std::exchange(wants_alarm_, false)) propose_alarm();
    if (now < due_ms_ || !replica_.is_leader() || replica_.core().config().peers.size() < 2) return;
    due_ms_ = now + interval_ms();
    Command command;
    command.mutable_hash_check();
    replica_.propose(
        command.SerializeAsString(), [](const base::Result<ApplyResult>&) {}, /*alone=*/true);
}

void HashCheck::begin_round() {
    const raft::Index index = machine_.applied().index;
    if (index <= replayed_to_) return;
    round_ = {.index = index, .began_ms = machine_.now_ms(), .view = machine_.view()};
    round_.snapshots_installed = replica_.counters().snapshots_installed;
    due_ms_ = round_.began_ms + interval_ms();
    hash_view();
}

// One at a time: a member that catches up meets many checks, and only the last one matters.
void HashCheck::hash_view() {
    if (is_hashing_ || !round_.view) return;
    is_hashing_ = true;
    const std::shared_ptr<const StoreView> view = std::move(round_.view);
    auto digest = std::make_shared<base::Result<Digest>>(Digest());
    machine_.in_background(
        Lane::kLong,
        [view, digest] {
            const auto hash = view->store.hash(0);
            // Data that contradicts itself differs from the others', and needs the same repair.
            if (hash || hash.error().code == base::Code::kDataLoss)
                *digest = Digest{view->store.revision(), hash.value_or(0)};
            else
                *digest = hash.error();
        },
        [this, alive = std::weak_ptr(alive_), digest, index = round_.index] {
            if (alive.expired()) return;
            is_hashing_ = false;
            if (index != round_.index) return hash_view();
            if (!*digest) {
                LOG_WARN("kvstore", "this member skips a comparison of its data: {}",
                         digest->error().message);
                return;
            }
            round_.own = **digest;
            Command command;
            HashReport& report = *command.mutable_hash_report();
            report.set_member(replica_.id().value());
            report.set_index(index.value());
            report.set_revision(round_.own->revision);
            report.set_hash(round_.own->hash);
            report.set_version(kHashVersion);
            report.set_is_copy(machine_.is_copy());
            replica_.propose(command.SerializeAsString(), [](const base::Result<ApplyResult>&) {});
            judge();
        });
}

bool HashCheck::has_open_dispute() const {
    etcdserverpb::AlarmResponse raised;
    machine_.alarms().list(0, etcdserverpb::DIVERGED, &raised);
    return std::ranges::any_of(raised.alarms(), [&](const auto& alarm) {
        return alarm.memberid() != replica_.id().value();
    });
}

void HashCheck::judge() {
    // The digest is of a database that has been replaced.
    if (round_.snapshots_installed != replica_.counters().snapshots_installed) round_ = {};
    if (!round_.own) return;
    round_.agreement =
        compare_digests(*round_.own, round_.reports, round_.copies, replica_.core().config());
    if (round_.agreement == Agreement::kAgreed) {
        ++agreed_;
        hash_checks("agreed").add();
        machine_.confirm_copy();
        round_ = {};
    } else if (round_.agreement == Agreement::kOutvoted) {
        LOG_ERROR("kvstore",
                  "this member's data differs from that of a quorum: at log entry {}, it has "
                  "revision {} and hash {}",
                  round_.index, round_.own->revision, round_.own->hash);
        round_ = {};
        hash_checks("outvoted").add();
        if (!has_open_dispute()) return options_.on_diverged();
        LOG_ERROR("kvstore",
                  "this member keeps its data while another member's DIVERGED alarm is raised; to "
                  "replace it with the quorum's, run coxctl alarm disarm");
        raise_alarm();
    }
}

void HashCheck::propose_alarm() {
    Command command;
    auto& alarm = *command.mutable_alarm();
    alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
    alarm.set_alarm(etcdserverpb::DIVERGED);
    alarm.set_memberid(replica_.id().value());
    replica_.propose(command.SerializeAsString(), [this, alive = std::weak_ptr(alive_)](
                                                      const base::Result<ApplyResult>& applied) {
        if (!applied && !alive.expired()) raise_alarm();
    });
}

}  // namespace kvstore
