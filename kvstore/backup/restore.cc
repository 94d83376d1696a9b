#include "kvstore/backup/restore.h"

#include <fmt/format.h>

#include <limits>

#include "base/bytes.h"
#include "base/check.h"
#include "base/file.h"
#include "base/loop.h"
#include "kvstore/backup/bulk_load.h"
#include "kvstore/backup/checkpoint.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/snapshot.h"
#include "kvstore/mvcc/store.h"
#include "kvstore/proto/auth.pb.h"
#include "kvstore/replica/member_codec.h"
#include "raft/wal/posix_disk.h"
#include "raft/wal/wal.h"

namespace kvstore {
namespace {

// Where a restored log begins: with a state behind it, so that a member whose database is lost gets
// it from the others and never builds it from the log alone.
constexpr raft::Position kStart{raft::Index(1), raft::Term(1)};

void write_tail(const SnapshotTail& tail, Database& db) {
    MvccStore store(db);
    store.wants_events = false;
    std::int64_t revision = 0, sub = 0;
    for (const auto& event : tail.events) {
        const mvccpb::KeyValue& kv = event.kv();
        sub = std::exchange(revision, kv.mod_revision()) == kv.mod_revision() ? sub + 1 : 0;
        if (event.type() == mvccpb::Event::DELETE)
            store.take_deletion(revision, sub, kv.key());
        else
            store.take_version(
                revision, sub,
                {kv.key(), kv.create_revision(), revision, kv.version(), kv.value(), kv.lease()});
    }
    for (const auto& [id, ttl_seconds] : tail.lease_ttl_seconds) {
        LeaseRecord lease;
        lease.set_ttl_seconds(ttl_seconds);
        db.put(schema::lease_key(id), lease.SerializeAsString());
    }
}

base::Status write_leases(const SnapshotFile& file, Database& db) {
    return file.for_each_lease([&](std::int64_t id, const LeaseRecord& lease) {
        db.put(schema::lease_key(id), lease.SerializeAsString());
        return base::Status();
    });
}

base::Status write_users(const SnapshotFile& file, Database& db) {
    const auto put = [&db](std::string_view space, const auto& record) {
        db.put(std::string(space) + record.name(), record.SerializeAsString());
        return base::Status();
    };
    TRY_VOID(file.for_each_user(
        [&](const authpb::User& user) { return put(schema::kAuthUsers, user); }));
    TRY_VOID(file.for_each_role(
        [&](const authpb::Role& role) { return put(schema::kAuthRoles, role); }));
    TRY(const AuthRecord auth, file.auth());
    if (auth.revision() > 0) db.put(schema::kAuthState, auth.SerializeAsString());
    return {};
}

// Makes `db`, which has the content of `snapshot`, the first state of a new cluster.
base::Result<Restored> begin_cluster(const RestoreOptions& options, const raft::Config& config,
                                     const SnapshotSummary& snapshot, Database& db) {
    Restored out{.snapshot = snapshot};
    out.revision = out.snapshot.revision + options.bump_revision;
    out.cluster_id = options.cluster_id(out.snapshot);
    db.put(schema::kMetaFormat, schema::encode_number(schema::kFormat));
    db.put(schema::kMetaRevision, schema::encode_number(out.revision));
    // What cannot be read any more, and was not freed yet, is freed by the store.
    const std::int64_t compacted = options.mark_compacted ? out.revision : out.snapshot.compacted;
    if (compacted > 0) db.put(schema::kMetaCompacted, schema::encode_number(compacted));
    db.put(schema::kMetaApplied, schema::encode_applied(kStart.index.value(), kStart.term.value()));
    db.put(schema::kMetaMembership, encode(raft::ConfigEntry{{}, config}));
    db.commit();
    TRY_VOID(db.sync());
    return out;
}

base::Result<Restored> write_database(const RestoreOptions& options, const raft::Config& config) {
    TRY(const auto file, SnapshotFile::open(options.snapshot));
    if (!file->has_checksum() && !options.without_checksum)
        return base::invalid_argument(
            options.snapshot +
            " has no SHA-256 checksum: it is truncated, or was copied from a data directory; add "
            "--skip-hash-check to use it anyway");
    TRY(SnapshotSummary snapshot, file->summary());
    if (snapshot.revision > std::numeric_limits<std::int64_t>::max() - options.bump_revision)
        return base::invalid_argument(fmt::format("--bump-revision {} overflows revision {}",
                                                  options.bump_revision, snapshot.revision));
    TRY_VOID(base::make_directories(options.directory, 0700));
    DatabaseDirectory directory(options.directory + "/db", {});
    TRY_VOID(base::make_directories(directory.path_of(0), 0700));
    TRY(snapshot.keys, load_versions(*file, directory.path_of(0)));
    TRY(const auto db, directory.open());
    if (options.tail) {
        TRY(const SnapshotTail tail, options.tail(snapshot));
        write_tail(tail, *db);
        snapshot.revision = tail.revision;
    } else {
        TRY_VOID(write_leases(*file, *db));
    }
    TRY_VOID(write_users(*file, *db));
    return begin_cluster(options, config, snapshot, *db);
}

base::Result<Restored> link_database(const RestoreOptions& options, const raft::Config& config) {
    CHECK(!options.tail, "a checkpoint takes no tail");
    TRY_VOID(base::make_directories(options.directory, 0700));
    TRY_VOID(write_checkpoint({.from = options.snapshot, .to = options.directory + "/db"}));
    DatabaseDirectory directory(options.directory + "/db", {});
    TRY(const auto db, directory.open());
    if (db->get(schema::kMetaFormat) != schema::encode_number(schema::kFormat))
        return base::data_loss(options.snapshot + " is empty, or has another data format");
    const MvccStore store(*db);
    db->erase(schema::kMetaAlarms);
    return begin_cluster(options, config,
                         {.revision = store.revision(), .compacted = store.compacted_revision()},
                         *db);
}

// A log without entries that begins behind kStart.
base::Status write_log(const RestoreOptions& options, std::uint64_t cluster_id,
                       const raft::Config& config) {
    base::Loop loop("restore");
    base::Status status;
    std::unique_ptr<raft::Disk> disk;
    std::unique_ptr<raft::Wal> wal;
    raft::WalRecovered recovered;
    loop.post([&] {
        auto make = [&]() -> base::Status {
            TRY(disk, raft::PosixDisk::open(loop, options.directory + "/log"));
            disk->on_trouble([&](const base::Status& trouble) {
                if (trouble) return;
                status = trouble;
                loop.stop();
            });
            raft::WalOptions wal_options;
            wal_options.cluster_id = cluster_id;
            wal_options.node = options.id;
            wal_options.fallback = config;
            wal_options.segment_bytes = 64 << 10;  // it stays empty: each start begins another
            TRY(wal, raft::Wal::open(*disk, wal_options, &recovered, nullptr));
            if (!recovered.fresh)
                return base::invalid_argument("the data directory already contains a Raft log");
            wal->reset(kStart, config, [&] { loop.stop(); });
            return {};
        };
        status = make();
        if (!status) loop.stop();
    });
    loop.run();
    wal.reset();
    disk.reset();
    return status;
}

}  // namespace

base::Result<Restored> restore_snapshot(const RestoreOptions& options) {
    const raft::Config config = to_config(options.members);
    CHECK(config.find(options.id) != nullptr, "the members do not contain this one");
    TRY(Restored out, (options.is_checkpoint ? link_database : write_database)(options, config));
    TRY_VOID(write_log(options, out.cluster_id, config));
    return out;
}

}  // namespace kvstore
