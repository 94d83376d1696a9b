#include "kvstore/backup/snapshot_export.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/sha256.h"
#include "kvstore/backup/bolt_writer.h"
#include "kvstore/backup/etcd_buckets.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/versions_in_order.h"
#include "kvstore/proto/command.pb.h"

namespace kvstore {
namespace {

constexpr std::size_t kBufferBytes = 1 << 20;
constexpr std::size_t kHashedBytes = 64 << 10;  // a step

template <class Message>
base::Status parse(std::string_view bytes, Message* out) {
    if (out->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return {};
    return base::data_loss("cannot decode a database record");
}

}  // namespace

SnapshotExport::SnapshotExport(std::shared_ptr<const Database> db, SnapshotOrigin origin)
    : db_(std::move(db)),
      cursor_(db_->snapshot_cursor()),
      rests_(db_->rests()),
      revision_(std::max<std::int64_t>(number(schema::kMetaRevision), 1)),
      compacted_(number(schema::kMetaCompacted)),
      origin_(std::move(origin)) {}

std::int64_t SnapshotExport::number(std::string_view key) const {
    const auto bytes = cursor_->get(key);
    if (!bytes) return 0;
    CHECK(bytes->size() == sizeof(std::int64_t), "{} has {} bytes", key, bytes->size());
    return base::load_le<std::int64_t>(bytes->data());
}

base::Status SnapshotExport::may_go_on() const {
    if (stop_.stop_requested()) return base::cancelled("the snapshot request was cancelled");
    const std::uint64_t free = base::free_bytes(directory_);
    if (free >= kLeftBytes) return {};
    return base::Error(base::Code::kResourceExhausted,
                       "etcdserver: not enough disk space for a snapshot in " + directory_ +
                           ": the last " + std::to_string(kLeftBytes >> 20) +
                           " MiB are reserved for the datastore");
}

base::Status SnapshotExport::write_versions(BoltWriter& out) {
    VersionsInOrder versions(
        *cursor_, rests_,
        {.up_to = revision_,
         .compacted = compacted_,
         .directory = directory_,
         .keep = [](std::string_view record, std::string* kept) { kept->append(record); },
         .may_go_on = [this] { return may_go_on(); }});
    TRY_VOID(versions.gather());
    out.begin_bucket(etcd::kKeys);
    std::int64_t last = 1;
    TRY_VOID(versions.visit([&](const VersionsInOrder::Version& version) {
        last = version.revision;
        return out.add(etcd::encode({last, version.sub, version.is_deletion}), version.kept);
    }));
    // Revisions that were skipped when this store was restored: as etcd notes it.
    if (last < revision_) TRY_VOID(out.add(etcd::encode({revision_, 0, false}), {}));
    return out.end_bucket();
}

base::Status SnapshotExport::write_users(BoltWriter& out) const {
    AuthRecord state;
    if (const auto bytes = cursor_->get(schema::kAuthState)) TRY_VOID(parse(*bytes, &state));
    std::string revision;
    base::append_be(&revision, std::max<std::uint64_t>(state.revision(), 1));
    out.begin_bucket(etcd::kAuth);
    TRY_VOID(out.add(etcd::kAuthEnabled, std::string(1, state.enabled() ? '\1' : '\0')));
    TRY_VOID(out.add(etcd::kAuthRevision, revision));
    TRY_VOID(out.end_bucket());
    for (const auto& [bucket, space] : {std::pair(etcd::kRoles, schema::kAuthRoles),
                                        std::pair(etcd::kUsers, schema::kAuthUsers)}) {
        out.begin_bucket(bucket);
        for (cursor_->seek(space); cursor_->valid() && cursor_->key().starts_with(space);
             cursor_->next())
            TRY_VOID(out.add(cursor_->key().substr(space.size()), cursor_->value()));
        TRY_VOID(out.end_bucket());
    }
    return {};
}

base::Status SnapshotExport::write_leases(BoltWriter& out) const {
    out.begin_bucket(etcd::kLeases);
    for (cursor_->seek(std::string(1, schema::kLease)); cursor_->valid(); cursor_->next()) {
        const auto id = schema::parse_lease_key(cursor_->key());
        if (!id) break;
        LeaseRecord lease;
        TRY_VOID(parse(cursor_->value(), &lease));
        std::string key;
        base::append_be(&key, *id);
        EtcdLease theirs;
        theirs.set_id(*id);
        theirs.set_ttl(lease.ttl_seconds());
        theirs.set_remaining_ttl(lease.remaining_seconds());
        TRY_VOID(out.add(key, theirs.SerializeAsString()));
    }
    return out.end_bucket();
}

base::Result<SnapshotExport::File> SnapshotExport::write(const std::string& directory,
                                                         const std::stop_token& stop) {
    directory_ = directory;
    stop_ = stop;
    TRY_VOID(may_go_on());
    File out;
    TRY(out.file, base::UnnamedFile::open(directory));
    BoltWriter writer(out.file->fd(), out.file->path());
    TRY_VOID(write_users(writer));
    TRY_VOID(write_versions(writer));
    TRY_VOID(write_leases(writer));
    writer.begin_bucket(etcd::kMeta);
    if (origin_.cluster != 0) TRY_VOID(writer.add(etcd::kOrigin, origin_.encode()));
    if (compacted_ > 0)
        for (const auto name : {etcd::kFinishedCompaction, etcd::kScheduledCompaction})
            TRY_VOID(writer.add(name, etcd::encode({compacted_, 0, false})));
    TRY_VOID(writer.end_bucket());
    TRY(out.bytes, writer.finish());
    base::Sha256 sha;
    for (std::uint64_t at = 0; at < out.bytes; at += kHashedBytes) {
        rests_.between_steps();
        if (at % kBufferBytes == 0) TRY_VOID(may_go_on());
        TRY(const std::string part,
            out.file->read(at, std::min<std::uint64_t>(kHashedBytes, out.bytes - at)));
        sha.add(part);
    }
    const std::string digest = sha.finish();
    if (::lseek(out.file->fd(), 0, SEEK_END) < 0)
        return base::errno_error(errno, "seek in " + out.file->path());
    TRY_VOID(base::write_all(out.file->fd(), digest, out.file->path()));
    out.bytes += digest.size();
    return out;
}

}  // namespace kvstore
