// The snapshots that a Machine sends and receives.

#include "base/log.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/node/machine.h"

namespace kvstore {
namespace {

class RecordReader final : public SnapshotReader {
  public:
    RecordReader(std::shared_ptr<Database> db, raft::Position position)
        : db_(std::move(db)), source_(*db_), position_(position) {}
    raft::Position position() const override { return position_; }
    base::Result<std::string> next(std::size_t max_bytes) override {
        return source_.next_chunk(max_bytes);
    }

  private:
    std::shared_ptr<Database> db_;
    SnapshotSource source_;
    raft::Position position_;
};

class FileReader final : public SnapshotReader {
  public:
    FileReader(const Database& db, Files& files, Database::Checkpoint checkpoint,
               TableSender::InBackground in_background, raft::Position position)
        : on_failure_(db.on_failure),
          sender_(files, std::move(checkpoint), std::move(in_background)),
          position_(position) {}
    bool is_ready() const override { return sender_.is_ready(); }
    raft::Position position() const override { return position_; }
    void skip(std::string_view held) override { held_ = held; }
    base::Result<std::string> next(std::size_t max_bytes) override {
        auto chunk = sender_.next_chunk(max_bytes, held_);
        // The table is the database's own, and every later snapshot would fail too.
        if (!chunk && chunk.error().code == base::Code::kDataLoss) on_failure_(chunk.error());
        return chunk;
    }

  private:
    const std::function<void(const base::Error&)> on_failure_;
    TableSender sender_;
    const raft::Position position_;
    std::string held_;
};

}  // namespace

class Machine::Writer final : public SnapshotWriter {
  public:
    Writer(Machine& machine, std::unique_ptr<DatabaseDirectory::Installer> installer,
           raft::Position position)
        : machine_(machine), installer_(std::move(installer)), position_(position) {
        *is_open_ = true;
    }
    ~Writer() override { *is_open_ = false; }
    Writer(const Writer&) = delete;
    Writer& operator=(const Writer&) = delete;

    std::string held() const override { return installer_->held(); }
    base::Status write(std::string_view chunk) override { return installer_->add(chunk); }
    base::Status seal() override {
        TRY_VOID(installer_->seal());
        if (machine_.is_copy()) return {};
        return machine_.files().write_atomic(machine_.copy_mark(), "");
    }
    base::Status finish() override {
        base::Status status = installer_->finish();
        installer_.reset();
        if (status) status = machine_.reload(position_);
        // The log has given up what it had for this: only a new start finds a way.
        if (!status) machine_.db_->on_failure(status.error());
        return status;
    }

  private:
    Machine& machine_;
    std::unique_ptr<DatabaseDirectory::Installer> installer_;
    raft::Position position_;
    const std::shared_ptr<bool> is_open_ = machine_.is_receiving_;
};

std::uint64_t Machine::snapshot_bytes() const {
    return static_cast<std::uint64_t>(db_->approximate_size());
}

base::Result<std::unique_ptr<SnapshotReader>> Machine::open_snapshot() {
    return std::unique_ptr<SnapshotReader>(std::make_unique<RecordReader>(db_, applied_));
}

// In the lane of large deletions, so that the tables do not have half of one.
void Machine::prepare_snapshot(OnSnapshot done) {
    using Prepared = base::Result<std::unique_ptr<SnapshotReader>>;
    const auto reading = [this, alive = std::weak_ptr(alive_)](auto work, auto then) {
        if (!alive.expired()) in_background(Lane::kRead, std::move(work), std::move(then));
    };
    db_->hand_over();
    const auto prepare = [db = db_, &files = files(), reading,
                          path = directory_.checkpoint_path()]() -> Prepared {
        TRY_VOID(db->sync_handed_over());
        auto checkpoint = db->checkpoint(path);
        const auto position = checkpoint ? decode_applied(checkpoint->applied) : checkpoint.error();
        if (position)
            return Prepared(std::make_unique<FileReader>(*db, files, std::move(*checkpoint),
                                                         reading, *position));
        (void)files.remove_all(path);
        return position.error();
    };
    auto prepared = std::make_shared<Prepared>(nullptr);
    in_background(
        Lane::kApply, [prepare, prepared] { *prepared = prepare(); },
        [this, alive = std::weak_ptr(alive_), prepared, d = std::move(done)]() mutable {
            if (alive.expired()) return;
            if (*prepared) return d(std::move(*prepared));
            // A full disk, or one without hard links, must not keep a member from its data.
            LOG_WARN("kvstore", "sending a snapshot as records, which is slower than as files: {}",
                     prepared->error().message);
            d(open_snapshot());
        });
}

base::Result<std::unique_ptr<SnapshotWriter>> Machine::begin_install(raft::Position position) {
    TRY(auto installer, directory_.install());
    return std::unique_ptr<SnapshotWriter>(
        std::make_unique<Writer>(*this, std::move(installer), position));
}

void Machine::drop_incoming() {
    const std::string path = directory_.incoming_path();
    if (*is_receiving_ || !files().exists(path)) return;
    in_background(
        Lane::kLong, [&files = files(), path] { (void)files.remove_all(path); }, [] {});
}

}  // namespace kvstore
