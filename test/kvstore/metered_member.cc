#include "test/kvstore/metered_member.h"

#include "base/account.h"
#include "base/log.h"
#include "kvstore/mvcc/key_order.h"

namespace kvstore {

MeteredMember::MeteredMember() {
    base::set_log_level(base::LogLevel::kError);
    std::filesystem::create_directories(directory_);
    open_machine();
    ReplicaOptions raft;
    raft.id = raft::NodeId(1);
    raft.cluster_id = 1;
    raft.initial_members.push_back({raft.id, "1", {}, {}, false});
    replica_ = Replica::open(std::move(raft), *machine_, {&time_, &disk_, &peers_}).value();
    node_ = std::make_unique<Node>(std::make_unique<WorldTime>(world_), *machine_, *replica_,
                                   Node::Options());
    run_until([this] { return replica_->is_leader(); });
}

MeteredMember::~MeteredMember() {
    replica_.reset();
    node_.reset();
    machine_.reset();
    std::filesystem::remove_all(directory_);
}

void MeteredMember::open_machine() {
    Machine::Options options;
    options.directory = directory_ / "db";
    options.database.slice_bytes = 1 << 10;
    options.now_ms = [this] { return time_.now().count(); };
    options.in_background = [this](Lane, Callback work, Callback then) {
        const std::uint64_t before = KeyOrder::comparisons;
        work();
        off_loop_ += KeyOrder::comparisons - before;
        time_.post(std::move(then));
    };
    machine_ = Machine::open(std::move(options)).value();
}

void MeteredMember::turn(const std::function<void()>& f) {
    const std::uint64_t before = KeyOrder::comparisons - off_loop_;
    f();
    longest_turn_ = std::max(longest_turn_, KeyOrder::comparisons - off_loop_ - before);
}

void MeteredMember::run_until(const std::function<bool()>& is_over) {
    while (!is_over())
        turn([this] { CHECK(world_.step()); });
}

void MeteredMember::rest() {
    run_until([this] { return !machine_->store().scrubbing(); });
    const sim::Micros end = world_.now() + (2 * sim::kSecond);
    run_until([&] { return world_.now() > end; });
}

void MeteredMember::reopen(const std::function<void(Database&)>& meanwhile) {
    replica_.reset();
    node_.reset();
    meanwhile(machine_->database());
    CHECK(machine_->database().sync().has_value());
    machine_.reset();
    (void)take_work();
    open_machine();
}

Work MeteredMember::take_work() {
    const Work now{KeyOrder::comparisons, 0,
                   std::chrono::duration<double>(base::thread_cpu_time()).count()};
    const Work before = std::exchange(taken_, now);
    return {now.comparisons - before.comparisons, std::exchange(longest_turn_, 0),
            now.cpu_seconds - before.cpu_seconds};
}

}  // namespace kvstore
