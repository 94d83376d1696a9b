#pragma once
// Host: one simulated machine of the cluster: its disks, and while it is up the process of a
// member, made of the real parts: kvstore::Node on kvstore::Replica on kvstore::Machine on LevelDB.
// The process's only thread runs from the events of the World: nothing runs while it is paused, and
// what waits dies with it.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "kvstore/node/hash_check.h"
#include "kvstore/node/node.h"
#include "kvstore/replica/replica.h"
#include "kvstore/server/membership_watch.h"
#include "test/sim/journal.h"
#include "test/sim/sim_disk.h"
#include "test/sim/sim_env.h"
#include "test/sim/sim_fs.h"
#include "test/sim/sim_net.h"
#include "test/sim/world.h"

namespace sim {

// Thrown where a real process would abort.
struct ProcessEnded {
    std::string why;
    bool damage = false;
    bool disk_full = false;
};

class Host {
  public:
    struct Options {
        raft::NodeId id;
        std::vector<kvstore::Member> initial_members;  // empty: it joins
        std::uint64_t keep_entries = 0;
        bool lease_reads = false;  // mostly, and with another election timeout at each start
        std::size_t message_bytes = 1 << 20;
        bool has_defaults = false;  // the timeouts and the log retention of a real member
    };
    Host(World& world, SimNet& net, Journal& journal, Options options);
    ~Host();
    Host(const Host&) = delete;
    Host& operator=(const Host&) = delete;

    raft::NodeId id() const { return options_.id; }
    bool up() const { return node_ != nullptr; }
    bool paused() const { return paused_until >= world_.now() && paused_until > 0; }
    std::uint64_t process() const { return process_; }

    // Starts the process. An error: it said why not and ended.
    base::Status start();
    // Ends it, with or without the power of its machine.
    void crash(bool power);

    // Before its first start: its disk is as after the restore of an empty snapshot.
    void restore();
    // Just after a power failure: takes a snapshot of its disk, or returns to that.
    void save_disk() { saved_ = {disk_.files(), fs_.save()}; }
    void roll_back_disk();
    bool has_saved_disk() const { return saved_.has_value(); }
    // Of a host that is down: it loses its disk, and keeps its flags.
    void lose_disk();
    // It has founded a cluster of its own on an empty disk, and has not followed a leader of the
    // real one since. No client uses it, and no rule applies to it.
    bool astray() const { return astray_; }
    // It has responded to a leader. A crash before that may leave it astray again.
    void note_term_durable() { starts_astray_ = astray_; }
    // Whether its flags name other members, whom it could ask for a log that it has lost.
    bool has_initial_peers() const { return !has_discarded_ && options_.initial_members.size() > 1; }
    bool serves() const { return up() && !astray_; }

    // The power will fail in the middle of something: at the n-th change of a file from now on.
    void fail_power_after(std::uint64_t changes);
    // It has ended already; nobody has noticed yet.
    bool dying() const { return must_end_.has_value(); }

    // Runs `f` in the process: at once or when its pause ends; never when the process ends before.
    void run(base::UniqueFunction<void()> f);
    void run_after(Micros delay, base::UniqueFunction<void()> f);

    kvstore::Node& node() { return *node_; }
    kvstore::Machine& machine() { return *machine_; }
    kvstore::Replica& replica() { return *replica_; }
    const kvstore::Replica& replica() const { return *replica_; }
    raft::Position applied() const { return machine_->applied(); }
    // Milliseconds of its own clock.
    std::int64_t now_ms() const;
    // It sees `percent` of the time that passes.
    std::uint64_t clock_percent() const { return clock_percent_; }
    SimDisk& disk() { return disk_; }
    SimFs& fs() { return fs_; }
    const SimFs& fs() const { return fs_; }

    Micros paused_until = 0;
    bool removed = false;      // from the cluster: stays down
    bool damaged = false;      // and not yet repaired
    bool was_damaged = false;  // ever, by us
    bool is_rolled_back = false;  // since it last ran
    // Called when it has found that its history is not the cluster's, and how.
    std::function<void(Host&, bool by_hash)> on_diverged;
    // Called before the process is gone.
    std::function<void(Host&)> on_end;
    bool start_may_fail = false;  // its disk is full, or fails

  private:
    struct SimClock;
    struct SimTimers;
    kvstore::ReplicaOptions replica_options();
    base::Result<std::unique_ptr<kvstore::Machine>> open_machine();
    void watch_history();
    void call(base::UniqueFunction<void()>& f);
    void end_process();

    World& world_;
    SimNet& net_;
    Journal& journal_;
    Options options_;
    SimDisk disk_;
    SimFs fs_;
    std::optional<std::pair<std::map<std::string, std::string>, SimFs::View>> saved_;
    bool astray_ = false;
    bool starts_astray_ = false;
    bool must_discard_ = false;  // as kvstore/admin/data_directory.h has it
    bool has_discarded_ = false;

    // The process.
    std::uint64_t process_ = 0;
    std::uint64_t clock_percent_ = 100;
    int depth_ = 0;                 // calls into it that are under way
    std::optional<bool> must_end_;  // with the power?
    std::map<std::uint64_t, base::UniqueFunction<void()>> waiting_;
    std::uint64_t last_waiting_ = 0;
    std::shared_ptr<SimEnv> env_;
    std::unique_ptr<SimClock> clock_;
    std::unique_ptr<SimNet::Endpoint> endpoint_;
    std::unique_ptr<kvstore::Machine> machine_;
    std::unique_ptr<JournalledMachine> journalled_;
    std::unique_ptr<kvstore::Replica> replica_;
    std::unique_ptr<kvstore::Node> node_;
    std::unique_ptr<kvstore::HashCheck> hash_check_;
    std::optional<kvstore::MembershipWatch> membership_;
};

}  // namespace sim
