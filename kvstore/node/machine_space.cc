// The Machine's use of space: what it leaves free on the disk, which commands a full disk still
// takes, and the sizes of its database and its memtable.

#include <algorithm>

#include "kvstore/mvcc/files.h"
#include "kvstore/node/machine.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {

// Before it compacts, a kube-apiserver notes here, with a transaction, how far it will.
constexpr std::string_view kCompactionNote = "compact_rev_key";

bool takes_space(const pb::TxnRequest& txn) {
    const auto takes = [](const pb::RequestOp& op) {
        return (op.has_request_put() && op.request_put().key() != kCompactionNote) ||
               (op.has_request_txn() && takes_space(op.request_txn()));
    };
    return std::any_of(txn.success().begin(), txn.success().end(), takes) ||
           std::any_of(txn.failure().begin(), txn.failure().end(), takes);
}

bool takes_space(const Command& command) {
    return (command.has_put() && command.put().key() != kCompactionNote) ||
           (command.has_txn() && takes_space(command.txn())) || command.has_lease_grant();
}

// Whether each key that it puts must exist, because the transaction names its revision.
bool only_updates(const pb::TxnRequest& txn) {
    const auto must_exist = [&](const std::string& key) {
        return std::ranges::any_of(txn.compare(), [&](const pb::Compare& compare) {
            return compare.key() == key && compare.target() == pb::Compare::MOD &&
                   compare.result() == pb::Compare::EQUAL && compare.mod_revision() != 0;
        });
    };
    const auto adds_nothing = [](const pb::RequestOp& op) {
        return op.has_request_range() || op.has_request_delete_range();
    };
    return std::ranges::all_of(txn.failure(), adds_nothing) &&
           std::ranges::all_of(txn.success(), [&](const pb::RequestOp& op) {
               return op.has_request_put() ? must_exist(op.request_put().key()) : adds_nothing(op);
           });
}

}  // namespace

std::uint64_t Machine::free_bytes() const {
    return files().space(options_.directory).free;
}

bool Machine::has_space(std::uint64_t free_on_log) {
    // The log may lie on a disk of its own.
    const std::uint64_t free_bytes = std::min(free_on_log, this->free_bytes());
    const std::uint64_t merge = db_->room_to_merge();
    const std::uint64_t needed = reserved_bytes_ + merge;
    // Not to and fro with every file that comes and goes.
    has_space_ = free_bytes >= needed + (has_space_ ? 0 : reserved_bytes_ / 8);
    if (free_bytes >= merge) db_->found_room();
    if (has_space_ && !ballast_->there() && free_bytes - needed > 2 * Ballast::kBytes)
        ballast_->make();
    return has_space_;
}

bool Machine::frees_space(std::string_view payload) const {
    Command command;
    if (!command.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) return false;
    const bool fits_reserve = now_ms() < reserve_.until_ms && std::ssize(payload) <= reserve_.bytes;
    return !takes_space(command) ||
           (fits_reserve && command.has_txn() && only_updates(command.txn()));
}

std::int64_t Machine::in_use_bytes() {
    return live_size_.in_use(db_->approximate_size());
}

void Machine::measure_use() {
    constexpr std::int64_t kShare = 50;
    // Its walk would step over all the erased records.
    measures_after_merge_ = merges_;
    if (merges_) return;
    // Simulated, nobody asks.
    if (measures_ || now_ms() < measures_from_ms_ || !options_.in_background) return;
    measures_ = true;
    auto live = std::make_shared<std::int64_t>(0);
    in_background(
        Lane::kLong, [db = db_, live] { *live = db->measure_live(); },
        [this, alive = std::weak_ptr(alive_), live, db = db_, began = now_ms()] {
            if (alive.expired()) return;
            measures_ = false;
            measures_from_ms_ = now_ms() + kShare * (now_ms() - began);
            if (db == db_) live_size_.measured(*live, db_->approximate_size());
        });
}

void Machine::merge_erased(bool at_once) {
    constexpr std::int64_t kScrubPatienceMs = 60'000;
    merges_again_ = merges_again_ || at_once;
    const std::int64_t from = merges_from_ms_ + (store_->scrubbing() ? kScrubPatienceMs : 0);
    if (merges_ || busy_ || !options_.in_background || (!merges_again_ && now_ms() < from)) return;
    merges_again_ = false;
    if (!db_->has_erased()) {
        merges_from_ms_ = store_->scrubbing() ? merges_from_ms_ : now_ms();
        return;
    }
    merges_ = true;
    merge_next_piece(now_ms());
}

void Machine::merge_next_piece(std::int64_t began_ms) {
    constexpr std::int64_t kRestPerMergeTime = 4;
    auto has_more = std::make_shared<bool>(false);
    in_background(
        Lane::kLong, [db = db_, has_more] { *has_more = db->merge_erased(); },
        [this, alive = std::weak_ptr(alive_), has_more, began_ms] {
            if (alive.expired()) return;
            if (*has_more) return merge_next_piece(began_ms);
            merges_ = false;
            merges_from_ms_ = now_ms() + (kRestPerMergeTime * (now_ms() - began_ms));
            if (merges_again_) merge_erased(true);
            if (measures_after_merge_) measure_use();
        });
}

void Machine::trim_memtable() {
    constexpr std::int64_t kPeriodMs = 1000;
    constexpr std::int64_t kLargeDatabaseBytes = 128 << 20;
    if (now_ms() < trims_from_ms_ || busy_ || !has_space_) return;
    trims_from_ms_ = now_ms() + kPeriodMs;
    const std::uint64_t quarter = options_.database.write_buffer_bytes / 4;
    const std::uint64_t before = std::exchange(memtable_bytes_, db_->memtable_bytes());
    const bool is_slow = memtable_bytes_ > before && memtable_bytes_ - before < quarter;
    if (!is_slow || memtable_bytes_ < quarter || memtable_bytes_ > 3 * quarter ||
        db_->approximate_size() >= kLargeDatabaseBytes)
        return;
    trims_from_ms_ = INT64_MAX;
    // It may wait for a compaction, which must not hold up applies. The next write reports errors.
    in_background(
        Lane::kLong, [db = db_] { (void)db->sync_handed_over(); },
        [this, alive = std::weak_ptr(alive_)] {
            if (alive.expired()) return;
            trims_from_ms_ = now_ms() + kPeriodMs;
            memtable_bytes_ = db_->memtable_bytes();
        });
}

}  // namespace kvstore
