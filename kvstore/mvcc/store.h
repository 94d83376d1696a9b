#pragma once
// MvccStore: etcd's revision semantics on the Database. The state machine of the store without the
// log: deterministic, so every member that applies the same commands has the same content (leases'
// deadlines are the Lessor's, not here). Store loop only. Source of
// behaviour: the etcd v3 API.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/key_index.h"
#include "kvstore/mvcc/schema.h"

namespace etcdserverpb {
class CompactionRequest;
class CompactionResponse;
class Compare;
class DeleteRangeRequest;
class DeleteRangeResponse;
class LeaseGrantRequest;
class LeaseRevokeRequest;
class PutRequest;
class PutResponse;
class RangeRequest;
class RangeResponse;
class RequestOp;
class ResponseOp;
class TxnRequest;
class TxnResponse;
}  // namespace etcdserverpb

namespace kvstore {

class Command;
class ResponseBudget;
struct RecordView;

// Checks that need no state: what is wrong with a request whoever looks at it. To be done before it
// is proposed.
base::Status validate(const etcdserverpb::RangeRequest& request);
base::Status validate(const etcdserverpb::PutRequest& request);
base::Status validate(const etcdserverpb::DeleteRangeRequest& request);
// `max_ops`: the most compares, and the most operations of a branch; what is nested gets the
// remainder.
base::Status validate(const etcdserverpb::TxnRequest& request, int max_ops = 128);
// True when the answer is the records in key order, none left out: a RangeReader can read it.
bool is_plain(const etcdserverpb::RangeRequest& request);
// True when no branch can change anything (it then need not go through the log).
bool is_read_only(const etcdserverpb::TxnRequest& request);
// True when it looks at intervals of keys.
bool reads_ranges(const etcdserverpb::TxnRequest& request);
// True when every range in it asks for a serializable answer.
bool is_serializable(const etcdserverpb::TxnRequest& request);

class MvccStore {
  public:
    // Reads where the store stands from the database, which it uses and does not own. With
    // `index_bytes` for a KeyIndex, call rebind() after any other write to the database.
    explicit MvccStore(Database& db, std::size_t index_bytes = 0);
    // Goes on with another database (a snapshot was installed), or with this one where a fork of it
    // was written to.
    void rebind(Database& db);

    // Adds up to so many further keys to the index, which is empty after rebind().
    void index_keys(int budget = 8192);

    // What revision() and compacted_revision() of a store on `db` would return. Any thread that may
    // read `db`.
    struct HistorySpan {
        std::int64_t revision = 1;
        std::int64_t compacted = 0;
    };
    static HistorySpan history_span(const Database& db);

    // The newest revision; 1 when nothing was ever written.
    std::int64_t revision() const { return revision_; }
    std::int64_t compacted_revision() const { return compacted_; }
    // The compacted revision as of the last scrub(): the history from there on is still whole.
    std::int64_t intact_revision() const { return intact_; }

    // Reads. `header.revision` is filled, the rest of headers is the caller's. Compacted and future
    // revisions are errors, and so is a response that exceeds `budget`. A null one has no limit.
    base::Result<etcdserverpb::RangeResponse> range(const etcdserverpb::RangeRequest& request,
                                                    ResponseBudget* budget = nullptr) const;
    // Compacted and future revisions are errors; 0, and less as in etcd, is the newest.
    base::Status check_revision(std::int64_t revision) const;
    bool is_newest(std::int64_t revision) const { return revision <= 0 || revision >= revision_; }
    // The key's serialized mvccpb.KeyValue as of a readable revision.
    std::optional<std::string> record(std::string_view key, std::int64_t revision) const;
    // The record of the version of `key` with this mod revision; "" when it is a deletion, or gone.
    std::string version(std::string_view key, std::int64_t mod_revision) const;
    base::Result<etcdserverpb::TxnResponse> read_txn(const etcdserverpb::TxnRequest& request,
                                                     ResponseBudget* budget = nullptr) const;

    // Writes, one revision each when something changes. Nothing is written when they answer an
    // error. The changes are in the database's batch and, as one RevisionEvents, handed to
    // `on_events`. They do not depend on `budget`. Once that is spent, no further record is read
    // for the response, which is then incomplete.
    base::Result<etcdserverpb::PutResponse> put(const etcdserverpb::PutRequest& request,
                                                ResponseBudget* budget = nullptr);
    base::Result<etcdserverpb::DeleteRangeResponse> delete_range(
        const etcdserverpb::DeleteRangeRequest& request, ResponseBudget* budget = nullptr);
    base::Result<etcdserverpb::TxnResponse> txn(const etcdserverpb::TxnRequest& request,
                                                ResponseBudget* budget = nullptr);

    // Restoring: what another store had, oldest first, into one that has nothing later. The key's
    // earlier versions may be missing: they were compacted.
    void take_version(std::int64_t revision, std::int64_t sub, const RecordView& record);
    void take_deletion(std::int64_t revision, std::int64_t sub, std::string_view key);

    // Reads below `revision` fail from now on. The space is freed by scrub().
    base::Status compact(std::int64_t revision);
    // Frees what compact() made unreachable, at most `budget` changes a call; false when
    // nothing is left to do.
    bool scrub(int budget);
    // Whether it has something to do.
    bool scrubbing() const { return scrubbed_ < compacted_; }

    // Leases: which exist, with their granted time to live, and which keys hang on them.
    base::Status lease_grant(std::int64_t id, std::int64_t ttl_seconds);
    // Deletes the lease's keys, in sorted order and one revision.
    base::Status lease_revoke(std::int64_t id);
    // What is left of it, in seconds; 0: all. Nothing happens when there is no such lease.
    void lease_checkpoint(std::int64_t id, std::int64_t remaining_seconds);
    bool lease_exists(std::int64_t id) const;
    // Granted time to live in seconds; 0 when there is no such lease.
    std::int64_t lease_ttl(std::int64_t id) const;
    // As last checkpointed; 0: all of it.
    std::int64_t lease_remaining(std::int64_t id) const;
    std::vector<std::string> lease_keys(std::int64_t id, std::size_t limit = SIZE_MAX) const;
    // The first of them, and then the first from the key that `leap` has returned for the one
    // before, until it returns none.
    void skim_lease_keys(
        std::int64_t id,
        const std::function<std::optional<std::string>(std::string_view key)>& leap) const;
    // The same keys one by one, until `visit` returns false. It must not write to the store.
    void visit_lease_keys(std::int64_t id,
                          const std::function<bool(std::string_view key)>& visit) const;
    std::vector<std::int64_t> leases() const;

    // The history, oldest first, from `from` on until `visit` returns false. `from` is not below
    // intact_revision(). `visit` must not write to the store.
    void visit_changes(
        schema::RevisionKey from,
        const std::function<bool(schema::RevisionKey at, const schema::Change&)>& visit) const;
    // For watchers, without `previous`.
    Event event_of(std::int64_t revision, const schema::Change& change) const;
    // What that event has replaced; "" if nothing, or if that was before the revision `oldest`.
    std::string previous_of(std::int64_t revision, const Event& event, std::int64_t oldest) const;

    // CRC-32C over all that can be read at revisions from the compacted one up to `revision` (0:
    // the newest). The same on every member with the same log, however far its scrubbing is. It
    // blocks, and fails as VersionsInOrder does.
    base::Result<std::uint32_t> hash(std::int64_t revision) const;

    // How many keys live.
    std::int64_t keys() const { return keys_; }
    // Whether a read of these keys may step over many records that it does not return.
    bool may_be_slow(const etcdserverpb::RangeRequest& request) const;
    // Whether the command changes or reads more than `keys` keys, or may: each branch of a
    // transaction counts. Reads no more than that. Also true if it copies a large stored value, or
    // may step over many erased records. Members may differ in that.
    bool touches_more_than(const Command& command, std::size_t keys) const;
    // Whether the values that its puts with `ignore_value` write again exceed `bytes`, in all
    // branches together. Reads no more than that.
    bool copies_more_than(const etcdserverpb::TxnRequest& request, std::size_t bytes) const;

    // What was done since the start; for metrics. Reads of transactions count, too.
    struct Counters {
        std::uint64_t ranges = 0;
        std::uint64_t puts = 0;
        std::uint64_t deletes = 0;
        std::uint64_t txns = 0;
        std::uint64_t events = 0;
        std::uint64_t leases_granted = 0;
        std::uint64_t leases_revoked = 0;
        std::uint64_t freed = 0;  // records that compactions had made unreachable

        Counters& operator+=(const Counters& other);
    };
    const Counters& counters() const { return counters_; }
    // What a store on a fork of the database did for this one.
    void add_counters(const Counters& other) { counters_ += other; }
    // A range that was read otherwise than through range().
    void count_range() { ++counters_.ranges; }

    // Called at the end of each writing command that changed something, where someone wants it.
    std::function<void(RevisionEventsPtr)> on_events;
    // A command with more changes than max_events turns it off, and has no events.
    bool wants_events = true;
    std::size_t max_events = SIZE_MAX;

  private:
    class Writer;
    class Estimate;

    // Visits the live records of an interval as of `revision` (0: now) in key order until `visit`
    // answers false.
    void visit(std::string_view key, std::string_view range_end, std::int64_t revision,
               const std::function<bool(std::string_view record)>& visit) const;
    // The head of a live key.
    std::optional<std::string> head(std::string_view key) const;
    // Its live keys and the newest records without key and value.
    void visit_heads(
        std::string_view key, std::string_view range_end,
        const std::function<bool(std::string_view key, std::string_view head)>& visit) const;
    bool compare_holds(const etcdserverpb::Compare& compare) const;
    bool all_hold(const etcdserverpb::TxnRequest& request) const;
    // The compares of the whole path are evaluated before anything is written, as etcd does.
    struct Plan {
        bool succeeded = false;
        std::vector<Plan> nested;  // one for each nested txn of the branch, in order
    };
    // Fails if an operation on that path would.
    base::Result<Plan> plan(const etcdserverpb::TxnRequest& request) const;
    Plan plan(const etcdserverpb::TxnRequest& request, base::Status* puts,
              base::Status* ranges) const;
    base::Status check_lease(const etcdserverpb::PutRequest& request) const;
    base::Status check_replaced(const etcdserverpb::PutRequest& request) const;
    base::Status read_branch(const etcdserverpb::TxnRequest& request, const Plan& plan,
                             ResponseBudget* budget, etcdserverpb::TxnResponse* response) const;

    Database* db_ = nullptr;
    std::size_t index_bytes_;
    KeyIndex index_;
    std::int64_t revision_ = 1;
    std::int64_t compacted_ = 0;
    std::int64_t intact_ = 0;
    std::int64_t scrubbed_ = 0;
    std::string scrub_from_;  // where scrub() goes on; empty: at scrubbed_
    std::int64_t keys_ = 0;
    mutable Counters counters_;
};

}  // namespace kvstore
