// What a request would cost an MvccStore, found out at a bounded cost.

#include <algorithm>

#include "kvstore/mvcc/key_order.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/store.h"
#include "kvstore/proto/command.pb.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {

// Whether `holds` for an operation of either branch, also of a nested transaction.
bool any_operation(const pb::TxnRequest& txn,
                   const std::function<bool(const pb::RequestOp&)>& holds) {
    const auto any = [&](const pb::RequestOp& op) {
        return holds(op) || (op.has_request_txn() && any_operation(op.request_txn(), holds));
    };
    return std::ranges::any_of(txn.success(), any) || std::ranges::any_of(txn.failure(), any);
}

bool is_large(std::string_view head) {
    return RecordView::parse(head).value_or(RecordView()).apart;
}

}  // namespace

// Each method adds the keys of its argument, and returns whether there are too many now.
class MvccStore::Estimate {
  public:
    Estimate(const MvccStore& store, std::size_t keys) : store_(store), keys_(keys) {}

    bool add(const pb::DeleteRangeRequest& request) {
        return add(request.key(), request.range_end(), request.prev_kv());
    }
    bool add(const pb::TxnRequest& txn) {
        return add_compares(txn) || any_operation(txn, [this](const pb::RequestOp& op) {
                   return (op.has_request_put() &&
                           (++seen_ > keys_ || copies_large(op.request_put()))) ||
                          (op.has_request_range() && add(op.request_range())) ||
                          (op.has_request_delete_range() && add(op.request_delete_range())) ||
                          (op.has_request_txn() && add_compares(op.request_txn()));
               });
    }
    // A few bytes in the log then stand for many in the batch, so it must not share one.
    bool copies_large(const pb::PutRequest& request) const {
        if (!request.ignore_value()) return false;
        const auto head = store_.db_->get(schema::current_key(request.key()));
        return head && is_large(*head);
    }

  private:
    // Reading a large value costs as much as this many keys, at least.
    static constexpr std::size_t kKeysPerLargeValue = 16;
    // Of LevelDB's steps over erased records, which the command would repeat.
    static constexpr std::uint64_t kMaxComparisons = 20'000;

    bool add(const pb::RangeRequest& request) {
        return store_.may_be_slow(request) ||
               add(request.key(), request.range_end(), !request.count_only());
    }
    bool add_compares(const pb::TxnRequest& txn) {
        return std::ranges::any_of(txn.compare(), [this](const pb::Compare& compare) {
            return add(compare.key(), compare.range_end(), compare.target() == pb::Compare::VALUE);
        });
    }
    bool add(std::string_view key, std::string_view range_end, bool reads_values) {
        if (range_end.empty()) return false;
        if (store_.db_->may_be_slow(schema::current_key(key))) return true;
        store_.visit_heads(key, range_end, [&](std::string_view, std::string_view head) {
            seen_ += reads_values && is_large(head) ? kKeysPerLargeValue : 1;
            return seen_ <= keys_;
        });
        return seen_ > keys_ || KeyOrder::comparisons - began_ > kMaxComparisons;
    }

    const MvccStore& store_;
    const std::size_t keys_;
    const std::uint64_t began_ = KeyOrder::comparisons;
    std::size_t seen_ = 0;
};

bool MvccStore::may_be_slow(const pb::RangeRequest& request) const {
    const bool is_interval = !request.range_end().empty();
    if (!is_interval && is_newest(request.revision())) return false;
    // Only the newest revision has an index of the keys that live.
    if (is_interval && !is_newest(request.revision())) return true;
    return db_->may_be_slow(schema::version_prefix(request.key())) ||
           (is_interval && db_->may_be_slow(schema::current_key(request.key())));
}

bool MvccStore::touches_more_than(const Command& command, std::size_t keys) const {
    Estimate estimate(*this, keys);
    switch (command.op_case()) {
        case Command::kPut:
            return estimate.copies_large(command.put());
        case Command::kDeleteRange:
            return estimate.add(command.delete_range());
        case Command::kTxn:
            return estimate.add(command.txn());
        case Command::kLeaseRevoke:
            return db_->may_be_slow(schema::attached_prefix(command.lease_revoke().id())) ||
                   lease_keys(command.lease_revoke().id(), keys + 1).size() > keys;
        default:
            return false;
    }
}

bool MvccStore::copies_more_than(const pb::TxnRequest& request, std::size_t bytes) const {
    std::size_t seen = 0;
    return any_operation(request, [&](const pb::RequestOp& op) {
        if (op.request_put().ignore_value())
            seen += record(op.request_put().key(), 0).value_or("").size();
        return seen > bytes;
    });
}

}  // namespace kvstore
