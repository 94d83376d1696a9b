#include "kvstore/backup/salvage.h"

#include <filesystem>

#include "base/file.h"
#include "base/loop.h"
#include "kvstore/node/machine.h"
#include "kvstore/replica/host.h"
#include "raft/core/core.h"
#include "raft/transport/no_peers.h"
#include "raft/wal/posix_disk.h"

namespace kvstore {

namespace fs = std::filesystem;

namespace {

constexpr base::Millis kLook{20};
// Longer than any salvage takes: it is no election that this member waits for.
constexpr base::Millis kNever = std::chrono::hours(1000);

// LevelDB's tables never change, so they may be shared; everything else is copied.
base::Status copy_tree(const std::string& from, const std::string& to) {
    std::error_code ec;
    fs::create_directories(to, ec);
    for (fs::recursive_directory_iterator it(from, ec), end; !ec && it != end; it.increment(ec)) {
        const fs::path target = fs::path(to) / fs::relative(it->path(), from, ec);
        if (it->is_directory(ec))
            fs::create_directories(target, ec);
        else if (it->path().extension() == ".ldb")
            fs::create_hard_link(it->path(), target, ec);
        else
            fs::copy_file(it->path(), target, ec);
        if (ec) break;
    }
    if (!ec) return {};
    // libstdc++ reports a full disk as an I/O error.
    return base::unavailable("copy " + from + " to " + to + ": " + ec.message() + " (" +
                             std::to_string(base::disk_space(from).free >> 20) + " MiB are free)");
}

// The member, brought up alone on its loop until all of its log is applied.
class Survivor {
  public:
    Survivor(base::Loop& loop, const SalvageOptions& options)
        : loop_(loop), options_(options), clock_(loop), look_(loop) {}

    base::Status open(const std::string& directory) {
        Machine::Options machine;
        machine.directory = directory + "/db";
        machine.now_ms = [this] { return clock_.now().count(); };
        TRY(machine_, Machine::open(std::move(machine)));
        // Waits for a pending compaction, so that corruption in its input is an error here.
        TRY_VOID(machine_->database().sync());
        TRY(disk_, raft::PosixDisk::open(loop_, directory + "/log"));
        ReplicaOptions replica;
        replica.id = options_.id;
        replica.cluster_id = options_.cluster_id;
        replica.election_min = kNever;
        replica.takes_all = true;
        TRY(replica_,
            Replica::open(std::move(replica), *machine_, {&clock_, disk_.get(), &peers_}));
        last_ = replica_->core().log().last_index();
        return {};
    }
    void wait() {
        look_.every(kLook, [this] {
            if (replica_->applied_index() >= last_) loop_.stop();
        });
    }
    base::Result<Salvaged> save() {
        Salvaged out;
        out.members = replica_->members();
        out.last_entry = {replica_->core().log().last_term(), last_};
        out.lacks_entries = replica_->core().repairing();
        out.revision = machine_->store().revision();
        SnapshotExport content(machine_->shared_database(), SnapshotOrigin::of(*replica_));
        TRY(out.file,
            SnapshotSeries(options_.snapshots).add(content, std::chrono::system_clock::now()));
        return out;
    }

  private:
    base::Loop& loop_;
    const SalvageOptions& options_;
    AsioClock clock_;
    base::Timer look_;
    raft::NoPeers peers_;
    std::unique_ptr<Machine> machine_;
    std::unique_ptr<raft::Disk> disk_;
    std::unique_ptr<Replica> replica_;
    raft::Index last_;
};

base::Result<Salvaged> salvage_copy(const SalvageOptions& options, const std::string& copy) {
    TRY_VOID(base::make_directories(copy, 0700));
    TRY_VOID(copy_tree(options.directory + "/db", copy + "/db"));
    TRY_VOID(copy_tree(options.directory + "/log", copy + "/log"));
    base::Loop loop("salvage");
    Survivor survivor(loop, options);
    base::Status opened;
    loop.post([&] {
        opened = survivor.open(copy);
        if (opened)
            survivor.wait();
        else
            loop.stop();
    });
    loop.run();
    if (!opened) return opened.error();
    return survivor.save();
}

}  // namespace

base::Result<Salvaged> salvage(const SalvageOptions& options) {
    // Inside, because the directory may be a mount point, and tables are linked.
    const std::string copy = options.directory + "/salvage";
    std::error_code ec;
    fs::remove_all(copy, ec);
    auto out = salvage_copy(options, copy);
    fs::remove_all(copy, ec);
    return out;
}

}  // namespace kvstore
