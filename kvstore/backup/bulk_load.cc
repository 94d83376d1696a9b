#include "kvstore/backup/bulk_load.h"

#include "base/bytes.h"
#include "base/check.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/sorter.h"

namespace kvstore {
namespace {

class BulkLoad {
  public:
    explicit BulkLoad(Database& db) : db_(db.fork()) { db_->write_in_slices(); }

    base::Result<std::int64_t> run(const SnapshotFile& file) {
        TRY_VOID(file.for_each_version(std::bind_front(&BulkLoad::take, this)));
        TRY_VOID(end_space(versions_));
        while (versions_.valid())
            TRY_VOID(write_version());
        versions_.clear();
        TRY_VOID(end_space(rest_));
        while (rest_.valid()) {
            write(rest_.key(), rest_.value());
            TRY_VOID(rest_.next());
        }
        write(schema::kMetaKeys, schema::encode_number(keys_));
        write(schema::kMetaRevision, schema::encode_number(revision_));
        db_->commit();
        return keys_;
    }

  private:
    static constexpr std::size_t kSubBytes = sizeof(std::int64_t);

    void write(std::string_view key, std::string_view value) {
        db_->put(key, value);
        db_->slice_boundary();
    }
    // A table with keys of two spaces would overlap all others.
    base::Status end_space(Sorter& next) {
        db_->commit();
        TRY_VOID(db_->sync());
        return next.finish();
    }

    // The file's order is nearly that of large values, so those are written at once.
    base::Status take(const SnapshotFile::Version& version) {
        RecordView record = version.record;
        if (record.key.empty()) return {};
        revision_ = version.revision;
        std::string bytes = version.is_deletion ? "" : record.encode();
        record.apart = !version.is_deletion && record.value.size() > schema::kMostInline;
        if (record.apart) {
            write(schema::large_key(record.key, revision_), bytes);
            bytes = record.encode_head();
        }
        std::string place = schema::version_key(record.key, revision_);
        base::append_be(&place, ~version.sub);
        return versions_.add(place, bytes);
    }

    std::string_view place() const {
        return versions_.key().substr(0, versions_.key().size() - kSubBytes);
    }
    RecordView record() const {
        const auto parsed = RecordView::parse(versions_.value());
        CHECK(parsed.has_value(), "take() has encoded it");
        return *parsed;
    }

    // The versions of a key come newest first, so the next one is what this one has replaced.
    base::Status write_version() {
        const bool is_newest = place_.empty() || schema::version_prefix_of(place_) !=
                                                     schema::version_prefix_of(place());
        place_ = place();
        const std::string key = schema::version_user_key(place_);
        const auto sub = ~base::load_be<std::int64_t>(versions_.key().data() + place_.size());
        schema::Change change{.is_delete = versions_.value().empty(), .key = key};
        write(place_, versions_.value());
        if (is_newest && !change.is_delete) {
            const RecordView live = record();
            ++keys_;
            TRY_VOID(rest_.add(schema::current_key(key), live.encode_head()));
            if (live.lease != 0) TRY_VOID(rest_.add(schema::attached_key(live.lease, key), ""));
        }
        // Of a key that etcd has changed twice in one revision, the last change counts.
        while (versions_.valid() && place() == place_)
            TRY_VOID(versions_.next());
        if (versions_.valid() && !versions_.value().empty() &&
            schema::version_prefix_of(place()) == schema::version_prefix_of(place_)) {
            change.replaced = schema::version_revision(place());
            change.replaced_apart = RecordView::is_head(versions_.value());
        }
        return rest_.add(schema::revision_key(schema::version_revision(place_), sub),
                         schema::encode_change(change));
    }

    const std::unique_ptr<Database> db_;
    Sorter versions_{db_->directory()};  // by their place and their sub, latest first
    Sorter rest_{db_->directory()};      // heads, the keys of leases, and the history
    std::string place_;                  // of the last version that was written
    std::int64_t keys_ = 0;
    std::int64_t revision_ = 1;
};

}  // namespace

base::Result<std::int64_t> load_versions(const SnapshotFile& file, Database& db) {
    return BulkLoad(db).run(file);
}

}  // namespace kvstore
