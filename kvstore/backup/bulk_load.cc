#include "kvstore/backup/bulk_load.h"

#include "base/bytes.h"
#include "base/check.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/sorter.h"
#include "kvstore/mvcc/table_loader.h"

namespace kvstore {
namespace {

// Sorts the records of versions by their place, which is a schema::version_key(). Of a key that
// etcd has changed twice in one revision, the last change counts.
class ByPlace {
  public:
    explicit ByPlace(const std::string& directory) : sorter_(directory) {}

    base::Status add(const SnapshotFile::Version& version, std::string_view record) {
        // No place is a prefix of another, so what follows it does not change their order.
        std::string place = schema::version_key(version.record.key, version.revision);
        base::append_be(&place, ~version.sub);
        return sorter_.add(place, record);
    }
    base::Status finish() { return sorter_.finish(); }
    void clear() { sorter_.clear(); }

    bool valid() const { return sorter_.valid(); }
    std::string_view place() const {
        return sorter_.key().substr(0, sorter_.key().size() - sizeof(std::int64_t));
    }
    std::int64_t sub() const {
        return ~base::load_be<std::int64_t>(&sorter_.key()[place().size()]);
    }
    std::string_view record() const { return sorter_.value(); }
    base::Status next() {
        left_ = place();
        while (valid() && place() == left_)
            TRY_VOID(sorter_.next());
        return {};
    }
    // The place before the last next().
    std::string_view left() const { return left_; }

  private:
    Sorter sorter_;
    std::string left_;
};

class BulkLoad {
  public:
    explicit BulkLoad(const std::string& directory)
        : tables_(directory), versions_(directory), large_(directory), rest_(directory) {}

    base::Result<std::int64_t> run(const SnapshotFile& file) {
        TRY_VOID(file.for_each_version(std::bind_front(&BulkLoad::take, this)));
        TRY_VOID(write_large());
        TRY_VOID(versions_.finish());
        for (bool is_newest = true; versions_.valid(); is_newest = !has_older())
            TRY_VOID(write_version(is_newest));
        versions_.clear();
        TRY_VOID(rest_.finish());
        while (rest_.valid()) {
            TRY_VOID(tables_.add(rest_.key(), rest_.value()));
            TRY_VOID(rest_.next());
        }
        TRY_VOID(tables_.add(schema::kMetaKeys, schema::encode_number(keys_)));
        TRY_VOID(tables_.add(schema::kMetaRevision, schema::encode_number(revision_)));
        TRY_VOID(tables_.finish());
        return keys_;
    }

  private:
    base::Status take(const SnapshotFile::Version& version) {
        RecordView record = version.record;
        if (record.key.empty()) return {};
        if (version.revision != revision_) TRY_VOID(write_large());
        revision_ = version.revision;
        std::string bytes = version.is_deletion ? "" : record.encode();
        record.apart = !version.is_deletion && record.value.size() > schema::kMostInline;
        if (record.apart) {
            TRY_VOID(large_.add(version, bytes));
            bytes = record.encode_head();
        }
        return versions_.add(version, bytes);
    }

    // Large values are in the order of revisions, like the file, so one revision is sorted at a
    // time.
    base::Status write_large() {
        TRY_VOID(large_.finish());
        while (large_.valid()) {
            const std::string key = schema::version_user_key(large_.place());
            TRY_VOID(tables_.add(schema::large_key(key, revision_), large_.record()));
            TRY_VOID(large_.next());
        }
        large_.clear();
        return {};
    }

    // The versions of a key come newest first, so the next one is what the last one has replaced.
    bool has_older() const {
        return versions_.valid() && schema::version_prefix_of(versions_.place()) ==
                                        schema::version_prefix_of(versions_.left());
    }

    base::Status write_version(bool is_newest) {
        const std::string key = schema::version_user_key(versions_.place());
        const std::string change_place =
            schema::revision_key(schema::version_revision(versions_.place()), versions_.sub());
        schema::Change change{.is_delete = versions_.record().empty(), .key = key};
        TRY_VOID(tables_.add(versions_.place(), versions_.record()));
        if (is_newest && !change.is_delete) {
            const auto live = RecordView::parse(versions_.record());
            CHECK(live.has_value(), "take() has encoded it");
            ++keys_;
            TRY_VOID(tables_.add(schema::current_key(key), live->encode_head()));
            if (live->lease != 0) TRY_VOID(rest_.add(schema::attached_key(live->lease, key), ""));
        }
        TRY_VOID(versions_.next());
        if (has_older() && !versions_.record().empty()) {
            change.replaced = schema::version_revision(versions_.place());
            change.replaced_apart = RecordView::is_head(versions_.record());
        }
        return rest_.add(change_place, schema::encode_change(change));
    }

    TableLoader tables_;
    ByPlace versions_;
    ByPlace large_;  // of one revision
    Sorter rest_;    // the keys of leases, and the history
    std::int64_t keys_ = 0;
    std::int64_t revision_ = 1;
};

}  // namespace

base::Result<std::int64_t> load_versions(const SnapshotFile& file, const std::string& directory) {
    return BulkLoad(directory).run(file);
}

}  // namespace kvstore
