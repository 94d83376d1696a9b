// Node: what Maintenance asks for.

#include <fmt/format.h>

#include "base/ascii.h"
#include "base/log.h"
#include "base/split.h"
#include "kvstore/client/drained.h"
#include "kvstore/node/node_calls.h"
#include "raft/core/core.h"

namespace kvstore {

namespace pb = etcdserverpb;

pb::StatusResponse Node::status() const {
    pb::StatusResponse out;
    fill_header(out.mutable_header());
    out.set_version(std::string(kEtcdVersion));
    out.set_storageversion(std::string(kEtcdVersion));
    const std::int64_t size = std::max<std::int64_t>(machine_.database().approximate_size(), 1);
    out.set_dbsize(size);
    out.set_dbsizeinuse(std::clamp<std::int64_t>(machine_.in_use_bytes(), 1, size));
    out.set_dbsizequota(quota_bytes());
    out.mutable_downgradeinfo()->set_enabled(false);
    out.set_leader(replica_.leader().value());
    out.set_raftindex(replica_.committed_index().value());
    out.set_raftterm(replica_.term().value());
    out.set_raftappliedindex(replica_.applied_index().value());
    out.set_islearner(replica_.is_learner());
    if (replica_.leader() == raft::kNobody) out.add_errors("etcdserver: no leader");
    if (replica_.core().dispensable()) out.add_errors(kDrained);
    pb::AlarmResponse alarms;
    machine_.alarms().list(0, pb::NONE, &alarms);
    for (const auto& a : alarms.alarms())
        out.add_errors(
            fmt::format("memberID:{} alarm:{} ", a.memberid(), pb::AlarmType_Name(a.alarm())));
    return out;
}

void Node::hash(Done<pb::HashResponse> done) {
    const auto read = [](const MvccStore& store) -> base::Result<pb::HashResponse> {
        TRY(const auto hash, store.hash(0));
        pb::HashResponse response;
        response.mutable_header()->set_revision(store.revision());
        response.set_hash(hash);
        return response;
    };
    read_store(Lane::kLong, read, std::move(done));
}

void Node::hash_kv(std::int64_t revision, Done<pb::HashKVResponse> done) {
    const auto read = [revision](const MvccStore& store) -> base::Result<pb::HashKVResponse> {
        TRY(const auto hash, store.hash(revision));
        pb::HashKVResponse response;
        response.mutable_header()->set_revision(store.revision());
        response.set_hash(hash);
        response.set_compact_revision(store.compacted_revision());
        response.set_hash_revision(revision > 0 ? revision : store.revision());
        return response;
    };
    read_store(Lane::kLong, read, std::move(done));
}

void Node::alarm(pb::AlarmRequest request, Done<pb::AlarmResponse> done) {
    if (request.action() != pb::AlarmRequest::GET) {
        Command command;
        *command.mutable_alarm() = std::move(request);
        return propose<pb::AlarmResponse>(std::move(command), std::move(done));
    }
    after_read_index([this, request, d = std::move(done)](base::Status ready) mutable {
        if (!ready) return d(ready.error());
        pb::AlarmResponse response;
        fill_header(response.mutable_header());
        machine_.alarms().list(request.memberid(), request.alarm(), &response);
        d(std::move(response));
    });
}

std::int64_t Node::quota_bytes() const {
    if (options_.quota_bytes > 0) return options_.quota_bytes;
    const std::uint64_t size = static_cast<std::uint64_t>(machine_.database().approximate_size());
    const std::uint64_t free = machine_.free_bytes();
    return free > INT64_MAX - size ? INT64_MAX : static_cast<std::int64_t>(size + free);
}

bool Node::take_from_quota(const Command& command) {
    if (options_.quota_bytes <= 0) return true;
    const std::int64_t cost = storage_cost(command);
    if (cost == 0) return true;
    // Measured again before it is refused: space may have been freed since the last tick, and a
    // refusal raises an alarm.
    if (used_bytes_ + cost > options_.quota_bytes)
        used_bytes_ = machine_.database().approximate_size();
    if (used_bytes_ + cost > options_.quota_bytes) return false;
    used_bytes_ += cost;
    return true;
}

// The write is not proposed, so that what is answered is true; the alarm goes through the log and
// stops the writes of all members at the same entry.
void Node::raise_no_space(base::UniqueFunction<void()> raised) {
    if (machine_.alarms().raised(pb::NOSPACE)) return raised();
    wait_for_alarm_.push_back(std::move(raised));
    if (wait_for_alarm_.size() > 1) return;
    LOG_WARN("kvstore",
             "the database ({} bytes) has reached its quota of {} bytes: compact and defragment it "
             "or raise --quota-backend-bytes, then disarm the alarm",
             used_bytes_, options_.quota_bytes);
    pb::AlarmRequest request;
    request.set_action(pb::AlarmRequest::ACTIVATE);
    request.set_alarm(pb::NOSPACE);
    request.set_memberid(replica_.id().value());
    alarm(std::move(request), [this, alive = alive_](base::Result<pb::AlarmResponse>) {
        if (!*alive) return;
        for (auto& f : std::exchange(wait_for_alarm_, {}))
            f();
    });
}

void Node::auto_compact() {
    if (!leads_with_leases()) return compactor_.reset();
    const auto revision = compactor_.tick(machine_.now_ms(), machine_.store().revision());
    if (!revision || *revision <= machine_.store().compacted_revision()) return;
    pb::CompactionRequest request;
    request.set_revision(*revision);
    compact(std::move(request), [at = *revision](base::Result<pb::CompactionResponse> done) {
        if (done)
            LOG_INFO("kvstore", "compacted to revision {}", at);
        else
            LOG_WARN("kvstore", "cannot compact to revision {}: {}", at, done.error().message);
    });
}

void Node::flush(Done<pb::ResponseHeader> done) {
    after_read_index([this, reply = std::move(done)](base::Status confirmed) mutable {
        if (!confirmed) return reply(confirmed.error());
        pb::ResponseHeader header;
        fill_header(&header);
        machine_.sync([header, then = std::move(reply)](base::Result<raft::Position> synced) mutable {
            if (!synced) return then(synced.error());
            then(header);
        });
    });
}

void Node::defragment(Done<pb::DefragmentResponse> done) {
    machine_.database().hand_over();
    defragmenting_.push_back(std::move(done));
    if (defragmenting_.size() > 1) return;
    // Without a leader or free space, the waits below might never end.
    if (lacks_leader() || machine_.free_bytes() < machine_.database().room_to_merge())
        return defragment_slice({});
    // What an earlier compaction has discarded must be gone, even if another member served it.
    after_read_index([this, alive = alive_](base::Status) {
        if (!*alive) return;
        after_scrub_.emplace_back([this] { defragment_slice({}); });
        scrub();
    });
}

void Node::defragment_slice(const std::string& begin) {
    constexpr std::size_t kSliceBytes = 32 << 20;
    auto next = std::make_shared<base::Result<std::optional<std::string>>>(std::nullopt);
    machine_.in_background(
        Lane::kLong,
        [db = machine_.shared_database(), begin, next] {
            *next = db->defragment(begin, kSliceBytes);
        },
        [this, alive = alive_, next] {
            if (!*alive) return;
            if (*next && **next) return defragment_slice(***next);
            machine_.measure_use();
            std::vector<Done<pb::DefragmentResponse>> waiting;
            waiting.swap(defragmenting_);
            for (auto& done : waiting) {
                if (!*next) {
                    done(next->error());
                    continue;
                }
                pb::DefragmentResponse response;
                fill_header(response.mutable_header());
                done(std::move(response));
            }
        });
}

namespace {
// "3.4" or "3.4.0".
bool is_version(std::string_view text) {
    const auto dots = std::ranges::count(text, '.');
    if (dots != 1 && dots != 2) return false;
    return std::ranges::all_of(base::split(text, '.'), [](std::string_view part) {
        return part.size() <= 9 && base::parse_number<unsigned>(part).has_value();
    });
}
}  // namespace

void Node::downgrade(pb::DowngradeRequest request, Done<pb::DowngradeResponse> done) {
    if (request.action() == pb::DowngradeRequest::CANCEL) return done(errors::no_downgrade());
    if (!is_version(request.version())) return done(errors::wrong_downgrade_version());
    done(errors::invalid_downgrade_target());
}

}  // namespace kvstore
