#include "kvstore/mvcc/table_loader.h"

#include <fmt/format.h>
#include <leveldb/table_builder.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/mvcc/level.h"
#include "kvstore/mvcc/system_env.h"

namespace kvstore {
namespace {

// In a table, each key ends with its type and its sequence number: a value, and the first one.
constexpr std::string_view kKeyEnd{"\1\1\0\0\0\0\0\0", 8};

leveldb::Slice without_end(const leveldb::Slice& key) {
    return {key.data(), key.size() - kKeyEnd.size()};
}

// KeyOrder and KeyFilter for such keys, as LevelDB wraps them for its own tables.
class TableOrder final : public leveldb::Comparator {
  public:
    const char* Name() const override { return order_.Name(); }
    int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
        return order_.Compare(without_end(a), without_end(b));
    }
    void FindShortestSeparator(std::string* start, const leveldb::Slice& limit) const override {
        start->resize(start->size() - kKeyEnd.size());
        order_.FindShortestSeparator(start, without_end(limit));
        start->append(kKeyEnd);
    }
    void FindShortSuccessor(std::string* /*key*/) const override {}

  private:
    KeyOrder order_;
};

class TableFilter final : public leveldb::FilterPolicy {
  public:
    const char* Name() const override { return filter_.Name(); }
    void CreateFilter(const leveldb::Slice* keys, int count, std::string* out) const override {
        std::vector<leveldb::Slice> plain(count);
        std::transform(keys, keys + count, plain.begin(), without_end);
        filter_.CreateFilter(plain.data(), count, out);
    }
    bool KeyMayMatch(const leveldb::Slice& key, const leveldb::Slice& filter) const override {
        return filter_.KeyMayMatch(without_end(key), filter);
    }

  private:
    KeyFilter filter_;
};

}  // namespace

struct TableLoader::Space {
    // A builder must be told that its table is not wanted.
    static void abandon(leveldb::TableBuilder* builder) {
        builder->Abandon();
        std::default_delete<leveldb::TableBuilder>()(builder);
    }

    TableOrder order;
    TableFilter filter;
    CatalogueEntry table;
    std::unique_ptr<leveldb::WritableFile> file;
    std::unique_ptr<leveldb::TableBuilder, decltype(&abandon)> builder{nullptr, abandon};
};

TableLoader::TableLoader(std::string directory) : directory_(std::move(directory)) {}

TableLoader::~TableLoader() = default;

base::Status TableLoader::begin_table(Space& space) {
    space.table.number = ++last_number_;
    space.table.first = space.table.last;
    leveldb::WritableFile* file = nullptr;
    const auto status =
        system_env().NewWritableFile(fmt::format("{}/{:06}.ldb", directory_, last_number_), &file);
    if (!status.ok()) return to_error(status, "create a table");
    space.file.reset(file);
    leveldb::Options options;
    options.comparator = &space.order;
    options.filter_policy = &space.filter;
    options.block_size = kBlockBytes;
    space.builder.reset(std::make_unique<leveldb::TableBuilder>(options, file).release());
    return {};
}

base::Status TableLoader::end_table(Space& space) {
    const std::unique_ptr<leveldb::TableBuilder> builder(space.builder.release());
    auto status = builder->Finish();
    if (status.ok()) status = space.file->Sync();
    if (status.ok()) status = space.file->Close();
    if (!status.ok()) return to_error(status, "write a table");
    space.table.bytes = builder->FileSize();
    tables_.push_back(space.table);
    return {};
}

base::Status TableLoader::add(std::string_view key, std::string_view value) {
    std::unique_ptr<Space>& space = spaces_[key.at(0)];
    if (!space) space = std::make_unique<Space>();
    std::string& last = space->table.last;
    CHECK(last.empty() || view(without_end(last)) < key, "the keys of a space do not ascend");
    last.assign(key).append(kKeyEnd);
    if (!space->builder) TRY_VOID(begin_table(*space));
    leveldb::TableBuilder& builder = *space->builder;
    builder.Add(last, slice(value));
    const bool goes_on = builder.FileSize() < kTableBytes && builder.status().ok();
    return goes_on ? base::Status() : end_table(*space);
}

base::Status TableLoader::finish() {
    for (const auto& [first_byte, space] : spaces_)
        if (space->builder) TRY_VOID(end_table(*space));
    Files& files = Files::of_system();
    TRY_VOID(files.sync_directory(directory_));
    return write_catalogue(files, directory_, make_catalogue(tables_));
}

}  // namespace kvstore
