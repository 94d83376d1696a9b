#include "kvstore/node/node.h"

#include "base/log.h"
#include "base/planted.h"
#include "base/random.h"
#include "kvstore/auth/checks.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/key_counts.h"
#include "kvstore/mvcc/range_reader.h"
#include "kvstore/node/node_calls.h"
#include "kvstore/node/operation_times.h"
#include "kvstore/node/renewals.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {
constexpr base::Millis kLeaseTick{100};
constexpr base::Millis kIdleTick{1000};  // no lease is shorter
// A slice of compaction: small enough that no request waits for it noticeably.
constexpr int kScrubBudget = 256;
// A scrub that lasts so long takes larger slices, or writes could outrun it.
constexpr std::int64_t kLongScrubMs = 5000;
constexpr int kLongScrubBudget = 2048;
constexpr base::Millis kScrubPause{2};
// How long a scrub waits for watchers that read a large revision from the history.
constexpr std::int64_t kScrubPatienceMs = 30'000;
// A read that a leader confirms later than this is told of in the metrics.
constexpr std::int64_t kSlowReadMs = 500;
// What a range may read at once where everybody waits for it.
constexpr std::int64_t kRecordsOnLoop = 128;
static_assert(kRecordsOnLoop <= KeyCounts::kKeysPerMark, "a later step may count a whole range");
// The same for a range that counts nothing.
constexpr std::int64_t kKeptRecordsOnLoop = 1024;

std::optional<Lane> lane_if(bool reads_ranges) {
    return reads_ranges ? std::optional(Lane::kRead) : std::nullopt;
}

// Of a plain range.
RangeReader::Options reader_options(const pb::RangeRequest& request, const MvccStore& store) {
    RangeReader::Options out;
    out.interval = schema::KeyInterval::of(request.key(), request.range_end());
    // One key is the interval up to its successor.
    if (out.interval.single)
        out.interval = schema::KeyInterval::of(request.key(), request.key() + std::string(1, '\0'));
    out.revision = store.is_newest(request.revision()) ? 0 : request.revision();
    out.limit = request.limit();
    out.count_only = request.count_only();
    out.keys_only = request.keys_only();
    return out;
}

// What the answer of a plain range depends on.
std::string question_of(const pb::RangeRequest& request, const MvccStore& store) {
    pb::RangeRequest out;
    out.set_key(request.key());
    out.set_range_end(request.range_end());
    out.set_revision(store.is_newest(request.revision()) ? store.revision() : request.revision());
    out.set_limit(request.limit());
    out.set_count_only(request.count_only());
    out.set_keys_only(request.keys_only());
    return out.SerializeAsString();
}

// Has the time until the answer counted.
template <class T>
Done<T> timed(Done<T> done) {
    return [began = OperationClock::now(), d = std::move(done)](base::Result<T> answer) mutable {
        observe_range(began, answer.has_value());
        d(std::move(answer));
    };
}

RangeBody body_of(RangeReader& reader, ResponseMemory& memory) {
    RangeBody out;
    out.is_over_budget = reader.is_over_budget();
    if (out.is_over_budget) return out;
    for (auto& piece : reader.take_pieces())
        out.kvs.push_back(memory.hold(std::move(piece)));
    out.more = reader.more();
    out.count = reader.count();
    return out;
}
}  // namespace

Node::Node(base::Loop& loop, Machine& machine, Replica& replica, Options options)
    : Node(timers_of(loop), machine, replica, std::move(options)) {}

Node::Node(std::unique_ptr<Timers> timers, Machine& machine, Replica& replica, Options options)
    : timers_(std::move(timers)),
      machine_(machine),
      replica_(replica),
      options_(std::move(options)),
      tick_(timers_->make_timer()),
      scrub_(timers_->make_timer()),
      compactor_(options_.auto_compaction),
      alive_(std::make_shared<bool>(true)) {
    renewals_ = std::make_unique<Renewals>(*timers_, machine_, replica_,
                                           std::bind_front(&Node::forward, this));
    machine_.lessor().set_checkpoint_interval(options_.lease_checkpoint_seconds * 1000);
    replica_.on_role([this, alive = alive_](bool leader, raft::Term term) {
        if (!*alive) return;
        lease_term_ = term;
        if (leader)
            machine_.lessor().promote(machine_.now_ms());
        else
            machine_.lessor().demote();
    });
    used_bytes_ = machine_.database().approximate_size();
    lease_term_ = replica_.term();
    if (replica_.is_leader()) machine_.lessor().promote(machine_.now_ms());
    replica_.on_leader_change([this, alive = alive_](raft::NodeId, raft::Term) {
        if (!*alive) return;
        watch_leader();
        plan_tick();
    });
    replica_.on_call([this, alive = alive_](std::string_view request, Done<std::string> respond) {
        if (*alive) serve_forwarded(request, std::move(respond));
    });
    plan_tick();
    machine_.hub().wants_pump = [this] { pump(); };
    scrub();
}

Node::~Node() {
    machine_.hub().wants_pump = nullptr;
    *alive_ = false;
    renewals_.reset();
}

void Node::fill_header(pb::ResponseHeader* header) const {
    header->set_cluster_id(replica_.cluster_id());
    header->set_member_id(replica_.id().value());
    header->set_raft_term(replica_.term().value());
    if (header->revision() == 0) header->set_revision(machine_.store().revision());
}

void Node::after_read_index(base::UniqueFunction<void(base::Status)> read) {
    if (replica_.is_learner()) return read(errors::not_supported_for_learner());
    replica_.read_index([this, alive = alive_, began = machine_.now_ms(),
                         r = std::move(read)](base::Result<raft::Index> index) mutable {
        if (*alive && (!index || machine_.now_ms() - began > kSlowReadMs)) ++counters_.reads_slow;
        if (index) return r(base::Status());
        if (*alive) ++counters_.reads_failed;
        r(index.error());
    });
}

void Node::range(pb::RangeRequest request, Done<pb::RangeResponse> done, Caller caller) {
    if (auto bad = validate(request); !bad) return done(bad.error());
    auto read = [this, caller = std::move(caller)](pb::RangeRequest r, Done<pb::RangeResponse> d) {
        if (auto may = auth::may(machine_.auth(), caller, r); !may) return d(may.error());
        const auto lane = lane_if(!r.range_end().empty() || machine_.store().may_be_slow(r));
        const auto budget = std::make_shared<ResponseBudget>(machine_.response_memory());
        auto run = [r2 = std::move(r), budget](const MvccStore& store) {
            return store.range(r2, budget.get());
        };
        read_store(lane, std::move(run), paid_by(budget, timed(std::move(d))));
    };
    if (request.serializable()) return read(std::move(request), std::move(done));
    after_read_index(
        [read, r = std::move(request), d = std::move(done)](base::Status ready) mutable {
            if (!ready) return d(ready.error());
            read(std::move(r), std::move(d));
        });
}

void Node::range_encoded(pb::RangeRequest request, Done<EncodedRange> done, Caller caller) {
    if (auto bad = validate(request); !bad) return done(bad.error());
    auto read = [this, caller = std::move(caller)](const pb::RangeRequest& r,
                                                   Done<EncodedRange> d) {
        if (auto may = auth::may(machine_.auth(), caller, r); !may) return d(may.error());
        read_encoded(r, timed(std::move(d)));
    };
    if (request.serializable()) return read(request, std::move(done));
    after_read_index(
        [read, r = std::move(request), d = std::move(done)](base::Status ready) mutable {
            if (!ready) return d(ready.error());
            read(r, std::move(d));
        });
}

void Node::read_encoded(const pb::RangeRequest& request, Done<EncodedRange> done) {
    auto& store = machine_.store();
    if (auto bad = store.check_revision(request.revision()); !bad) return done(bad.error());
    store.count_range();
    EncodedRange out;
    fill_header(&out.header);
    if (request.range_end().empty() && !store.may_be_slow(request)) {
        if (const auto record = store.record(request.key(), request.revision())) {
            out.body.count = 1;
            std::string kv;
            if (!request.count_only()) append_kv(&kv, *record, request.keys_only());
            if (!ResponseBudget(machine_.response_memory()).take(kv.size()))
                return done(response_too_large());
            out.body.kvs.push_back(machine_.response_memory()->hold(std::move(kv)));
        }
        return done(std::move(out));
    }
    read_interval(request, [o = std::move(out), d = std::move(done)](RangeBody body) mutable {
        if (body.is_over_budget) return d(response_too_large());
        o.body = std::move(body);
        d(std::move(o));
    });
}

void Node::read_interval(const pb::RangeRequest& request, SharedRanges::Taker taker) {
    const auto& store = machine_.store();
    const auto memory = machine_.response_memory();
    RangeReader::Options options = reader_options(request, store);
    options.budget = std::make_shared<ResponseBudget>(memory);
    auto reader = std::make_shared<RangeReader>(machine_.shared_database(), std::move(options));
    const bool counts = request.limit() > 0 || request.count_only();
    if (!store.may_be_slow(request) && !reader->step(counts ? kRecordsOnLoop : kKeptRecordsOnLoop))
        return taker(body_of(*reader, *memory));
    const std::string question = question_of(request, store);
    if (shared_ranges_.join(question, std::move(taker))) return;
    auto read = [reader] {
        while (reader->step(kRecordsOnLoop)) {
        }
    };
    auto finish = [this, alive = alive_, question, memory, r = std::move(reader)]() mutable {
        const RangeBody body = body_of(*std::exchange(r, nullptr), *memory);
        if (*alive) shared_ranges_.finish(question, body);
    };
    machine_.in_background(Lane::kRead, std::move(read), std::move(finish));
}

void Node::open_range(pb::RangeRequest request, Done<OpenRange> done, Caller caller) {
    if (auto bad = validate(request); !bad) return done(bad.error());
    auto open = [this,
                 caller = std::move(caller)](const pb::RangeRequest& r) -> base::Result<OpenRange> {
        TRY_VOID(auth::may(machine_.auth(), caller, r));
        auto& store = machine_.store();
        TRY_VOID(store.check_revision(r.revision()));
        store.count_range();
        OpenRange out;
        fill_header(&out.header);
        out.reader =
            std::make_shared<RangeReader>(machine_.shared_database(), reader_options(r, store));
        return out;
    };
    if (request.serializable()) return done(open(request));
    after_read_index(
        [open, r = std::move(request), d = std::move(done)](base::Status ready) mutable {
            if (!ready) return d(ready.error());
            d(open(r));
        });
}

void Node::put(pb::PutRequest request, Done<pb::PutResponse> done, Caller caller) {
    if (auto bad = validate(request); !bad) return done(bad.error());
    Command command;
    *command.mutable_put() = std::move(request);
    propose<pb::PutResponse>(std::move(command), std::move(done), caller);
}

void Node::delete_range(pb::DeleteRangeRequest request, Done<pb::DeleteRangeResponse> done,
                        Caller caller) {
    if (auto bad = validate(request); !bad) return done(bad.error());
    Command command;
    *command.mutable_delete_range() = std::move(request);
    propose<pb::DeleteRangeResponse>(std::move(command), std::move(done), caller);
}

void Node::txn(pb::TxnRequest request, Done<pb::TxnResponse> done, Caller caller) {
    if (auto may = auth::may_begin(machine_.auth(), caller, request); !may)
        return done(may.error());
    if (auto bad = validate(request, options_.max_txn_ops); !bad) return done(bad.error());
    if (!is_read_only(request)) {
        // Every member would hold several copies of these values, also when it replays the log.
        const std::size_t share = machine_.response_memory()->limit_bytes() / 16;
        if (machine_.store().copies_more_than(request, std::min(share, kLargestRequestBytes)))
            return done(errors::request_too_large());
        Command command;
        *command.mutable_txn() = std::move(request);
        return propose<pb::TxnResponse>(std::move(command), std::move(done), caller);
    }
    auto read = [this, caller = std::move(caller)](pb::TxnRequest r, Done<pb::TxnResponse> d) {
        if (auto may = auth::may(machine_.auth(), machine_.store(), caller, r); !may)
            return d(may.error());
        const auto lane = lane_if(reads_ranges(r));
        const auto budget = std::make_shared<ResponseBudget>(machine_.response_memory());
        auto run = [r2 = std::move(r), budget](const MvccStore& store) {
            return store.read_txn(r2, budget.get());
        };
        read_store(lane, std::move(run), paid_by(budget, std::move(d)));
    };
    if (is_serializable(request)) return read(std::move(request), std::move(done));
    after_read_index(
        [read, r = std::move(request), d = std::move(done)](base::Status ready) mutable {
            if (!ready) return d(ready.error());
            read(std::move(r), std::move(d));
        });
}

void Node::compact(pb::CompactionRequest request, Done<pb::CompactionResponse> done,
                   Caller caller) {
    const bool physical = request.physical();
    Command command;
    *command.mutable_compact() = std::move(request);
    auto compacted = [this, physical,
                      d = std::move(done)](base::Result<pb::CompactionResponse> response) mutable {
        if (!response) return d(response.error());
        if (physical) {
            auto answer = [r = std::move(*response), d2 = std::move(d)]() mutable {
                d2(std::move(r));
            };
            after_scrub_.push_back(std::move(answer));
        } else {
            d(std::move(response));
        }
        scrub();
    };
    propose<pb::CompactionResponse>(std::move(command), std::move(compacted), caller);
}

void Node::scrub() {
    scrubs_later_ = false;
    const std::int64_t began = machine_.now_ms();
    if (machine_.store().scrubbing() && scrubs_since_ms_ == 0) scrubs_since_ms_ = began;
    const bool waits_for_watchers = machine_.hub().is_owing() && scrubs_since_ms_ != 0 &&
                                    began - scrubs_since_ms_ < kScrubPatienceMs;
    if (machine_.busy() || waits_for_watchers || !machine_.has_room()) {
        scrubs_later_ = true;
        return scrub_->after(kScrubPause, [this] { scrub(); });
    }
    if (machine_.store().scrubbing() && machine_.hub().is_owing()) machine_.hub().stop_owing();
    const bool is_long = began - scrubs_since_ms_ >= kLongScrubMs;
    const bool more = machine_.store().scrub(is_long ? kLongScrubBudget : kScrubBudget);
    if (machine_.database().has_uncommitted()) machine_.database().commit();
    if (more) {
        scrubs_later_ = true;
        // Where slices are slow they take a third of the time at most.
        const base::Millis pause(2 * (machine_.now_ms() - began));
        return scrub_->after(std::max(kScrubPause, pause), [this] { scrub(); });
    }
    machine_.merge_erased(/*at_once=*/true);
    machine_.measure_use();
    if (const auto since = std::exchange(scrubs_since_ms_, 0); since != 0)
        observe_compaction(base::Millis(machine_.now_ms() - since));
    std::vector<base::UniqueFunction<void()>> waiting;
    waiting.swap(after_scrub_);
    for (auto& f : waiting)
        f();
}

void Node::pump() {
    if (pumping_) return;
    pumping_ = true;
    // A slice at a time, so that requests get their turn between.
    timers_->post([this, alive = alive_] {
        if (!*alive) return;
        pumping_ = false;
        if (machine_.hub().pump()) pump();
    });
}

void Node::plan_tick() {
    const std::int64_t now = machine_.now_ms();
    const bool is_awaited = replica_.leader() == raft::kNobody || !ask_again_.empty() ||
                            machine_.hub().behind() > 0 ||
                            machine_.lessor().has_work_by(now + kIdleTick.count());
    const base::Millis delay = is_awaited ? kLeaseTick : kIdleTick;
    if (tick_due_ms_ <= now + delay.count()) return;
    tick_due_ms_ = now + delay.count();
    tick_->after(delay, [this] {
        // Heartbeats leave from the same loop.
        const std::int64_t late = machine_.now_ms() - std::exchange(tick_due_ms_, INT64_MAX);
        if (late > options_.heartbeat_ms && replica_.is_leader()) ++counters_.heartbeats_late;
        tick();
        plan_tick();
    });
}

void Node::tick() {
    watch_leader();
    if (machine_.hub().behind() > 0) pump();
    used_bytes_ = options_.quota_bytes > 0 ? machine_.database().approximate_size() : 0;
    auto_compact();
    machine_.database().hand_over();
    machine_.store().index_keys();
    machine_.trim_memtable();
    machine_.merge_erased(/*at_once=*/false);
    // A compaction that another member was asked for is this one's, too.
    if (machine_.store().scrubbing() && !scrubs_later_) scrub();
    for (auto& ask : std::exchange(ask_again_, {}))
        ask();
    if (!leads_with_leases()) return;
    revoke_expired();
    revoke_deferred();
    checkpoint_leases();
}

}  // namespace kvstore
