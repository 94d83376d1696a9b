// What a database takes on the disk, and what it gives back.

#include <leveldb/table_builder.h>

#include <algorithm>
#include <utility>

#include "kvstore/mvcc/level.h"

namespace kvstore {
namespace {

// A file that is written nowhere.
class Nowhere final : public leveldb::WritableFile {
  public:
    leveldb::Status Append(const leveldb::Slice& /*data*/) override { return {}; }
    leveldb::Status Close() override { return {}; }
    leveldb::Status Flush() override { return {}; }
    leveldb::Status Sync() override { return {}; }
};

}  // namespace

base::Result<std::optional<std::string>> Database::defragment(const std::string& begin,
                                                              std::size_t bytes) const {
    const auto has_room = [&] { return level_->room() >= level_->merge_bytes(); };
    // A blocked write notices freed space only when it tries again, five times a second.
    for (int look = 0; look < 20 && level_->env().lacks_room() && has_room(); ++look)
        level_->env().SleepForMicroseconds(50'000);
    if (!level_->may_merge())
        return base::Error(base::Code::kResourceExhausted,
                           "etcdserver: not enough disk space to rewrite tables: " +
                               std::to_string((level_->merge_bytes() >> 20) + 1) +
                               " MiB must be free");
    std::optional<std::string> end;
    leveldb::ReadOptions options;
    options.fill_cache = false;
    std::unique_ptr<leveldb::Iterator> it(level_->db().NewIterator(options));
    std::size_t seen = 0;
    for (it->Seek(begin); it->Valid(); it->Next()) {
        if (seen >= bytes) {
            end = it->key().ToString();
            break;
        }
        seen += it->key().size() + it->value().size();
    }
    // What is damaged is found, and said, where it is read for an answer.
    if (!it->status().ok()) return std::optional<std::string>();
    it.reset();
    const bool is_whole = level_->is_young();
    TRY_VOID(level_->merge(begin, end ? *end : Level::kAfterAllKeys));
    if (is_whole) end.reset();
    return end;
}

std::uint64_t Database::room_to_merge() const {
    const std::uint64_t all = level_->merge_bytes();
    return all - std::min(all, level_->env().half_written());
}

void Database::found_room() const {
    level_->found_room();
}

void Database::lose_patience() const {
    level_->env().lose_patience();
}

std::int64_t Database::measure_live() const {
    const leveldb::Options tables = level_->table_options();
    leveldb::ReadOptions reads;
    reads.fill_cache = false;
    Rests others = rests();
    Nowhere nowhere;
    std::uint64_t sum = 0;
    std::string from;
    // A member that is stopping must not wait for the result.
    for (bool more = true; more && level_->env().is_patient();) {
        // One walk would keep all tables of its moment on the disk.
        std::unique_ptr<leveldb::Iterator> it(level_->db().NewIterator(reads));
        leveldb::TableBuilder table(tables, &nowhere);
        for (it->Seek(from); it->Valid() && table.FileSize() < tables.max_file_size; it->Next()) {
            table.Add(it->key(), it->value());
            others.between_steps();
        }
        // Damage is found, and said, where it is read for an answer.
        more = it->Valid();
        if (more) from = it->key().ToString();
        (void)table.Finish();
        sum += table.FileSize();
    }
    return static_cast<std::int64_t>(sum);
}

}  // namespace kvstore
