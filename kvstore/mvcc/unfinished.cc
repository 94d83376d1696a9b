#include "kvstore/mvcc/unfinished.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/planted.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/proto/rpc.pb.h"

namespace kvstore {
namespace {

constexpr std::size_t kChangesPerReport = 1'000'000;

base::Status undo(Database& db, std::string_view place, std::string_view what) {
    const auto at = schema::parse_revision_key(place);
    const auto change = schema::parse_change(what);
    const auto damaged = [&] {
        return base::data_loss("the database's unfinished deletion at revision " +
                               std::to_string(at->revision) + " cannot be rolled back");
    };
    if (!change || !change->is_delete || change->replaced == 0) return damaged();
    const auto bytes = db.get(schema::version_key(change->key, change->replaced));
    const auto record = RecordView::parse(bytes.value_or(""));
    if (!record || record->mod_revision != change->replaced) return damaged();
    db.put(schema::current_key(change->key), record->encode_head());
    if (record->lease != 0) db.put(schema::attached_key(record->lease, change->key), "");
    db.erase(schema::version_key(change->key, at->revision));
    db.erase(place);
    return {};
}

// Ranges, then deletions, then puts, and no two writes of the same key.
bool only_writes_last(const google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>& branch) {
    using schema::KeyInterval;
    auto op = std::ranges::find_if_not(branch, &etcdserverpb::RequestOp::has_request_range);
    std::vector<KeyInterval> written;
    for (; op != branch.end() && op->has_request_delete_range(); ++op) {
        const auto& deletion = op->request_delete_range();
        written.push_back(KeyInterval::of(deletion.key(), deletion.range_end()));
    }
    for (; op != branch.end() && op->has_request_put(); ++op)
        written.push_back(KeyInterval::of(op->request_put().key(), {}));
    std::erase_if(written, std::mem_fn(&KeyInterval::empty));
    std::ranges::sort(written, {}, &KeyInterval::begin);
    return op == branch.end() &&
           std::ranges::adjacent_find(written, &KeyInterval::overlaps) == written.end();
}

}  // namespace

bool may_write_in_slices(const etcdserverpb::TxnRequest& txn) {
    return only_writes_last(txn.success()) && only_writes_last(txn.failure());
}

bool has_unfinished(const Database& db, std::int64_t newest) {
    const auto cursor = db.cursor();
    cursor->seek(schema::revision_key(newest + 1));
    return cursor->valid() && schema::parse_revision_key(cursor->key());
}

base::Status undo_unfinished(Database& db, std::int64_t newest) {
    if (base::planted(base::PlantedBug::kUnfinishedStays)) return {};
    if (!has_unfinished(db, newest)) return {};
    LOG_INFO("kvstore", "rolling back a deletion that was interrupted, to apply it again");
    const auto writer = db.fork();
    writer->write_in_slices();
    std::size_t count = 0;
    const auto cursor = writer->snapshot_cursor();
    for (cursor->seek(schema::revision_key(newest + 1));
         cursor->valid() && schema::parse_revision_key(cursor->key()); cursor->next()) {
        TRY_VOID(undo(*writer, cursor->key(), cursor->value()));
        writer->slice_boundary();
        if (++count % kChangesPerReport == 0) LOG_INFO("kvstore", "rolled back {} keys", count);
    }
    writer->commit();
    LOG_INFO("kvstore", "a range deletion was interrupted after {} keys and will be applied again",
             count);
    return {};
}

}  // namespace kvstore
