// One replica among members that a test speaks for: what it does about snapshots whose streams take
// longer than a leadership, or come late.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <vector>

#include "base/log.h"
#include "kvstore/replica/member_codec.h"
#include "kvstore/replica/replica.h"
#include "raft/transport/peers.h"
#include "raft/wal/wal.h"
#include "test/sim/sim_disk.h"

namespace kvstore {
namespace {

using raft::Index;
using raft::Message;
using raft::MessageType;
using raft::NodeId;
using raft::Position;
using raft::Term;

struct ManualClock final : Clock {
    base::Millis now() const override { return now_; }
    void every(base::Millis period, base::UniqueFunction<void()> f) override {
        period_ = period;
        tick_ = std::move(f);
    }
    void cancel() override { tick_ = nullptr; }
    void defer(base::UniqueFunction<void()> f) override { deferred_.push_back(std::move(f)); }

    void run_deferred() {
        for (auto& f : std::exchange(deferred_, {}))
            f();
    }
    void tick() {
        now_ += period_;
        tick_();
        run_deferred();
    }

    base::Millis now_{0};
    base::Millis period_{0};
    base::UniqueFunction<void()> tick_;
    std::vector<base::UniqueFunction<void()>> deferred_;
};

// Keeps what it is given; a second stream to a member ends the first, as the real one does.
struct KeepingPeers final : raft::Peers {
    struct Stream {
        Message head;
        base::UniqueFunction<void(base::Status)> done;
    };
    void start(raft::PeerHandler* h) override { handler = h; }
    void stop() override {}
    void set_peers(std::vector<raft::PeerAddress>) override {}
    void send(Message message) override { sent.push_back(std::move(message)); }
    void send_snapshot(Message head, raft::ChunkSource,
                       base::UniqueFunction<void(base::Status)> done) override {
        auto old = streams.empty() ? nullptr : std::exchange(streams.back().done, nullptr);
        streams.push_back({std::move(head), std::move(done)});
        if (old) old(base::cancelled("superseded by another snapshot"));
    }

    raft::PeerHandler* handler = nullptr;
    std::vector<Message> sent;
    std::vector<Stream> streams;
};

struct EmptyMachine final : StateMachine {
    struct Reader final : SnapshotReader {
        explicit Reader(Position p) : at(p) {}
        Position position() const override { return at; }
        base::Result<std::string> next(std::size_t) override { return std::string(); }
        Position at;
    };
    ApplyResult apply(const ApplyContext&, std::string_view) override { return nullptr; }
    void end_of_batch(Position upto) override { position = upto; }
    Position applied() const override { return position; }
    void sync(base::UniqueFunction<void(base::Result<Position>)> done) override { done(position); }
    base::Result<std::unique_ptr<SnapshotReader>> open_snapshot() override {
        return std::make_unique<Reader>(position);
    }
    base::Result<std::unique_ptr<SnapshotWriter>> begin_install(Position) override {
        return base::unimplemented("no snapshot comes whole");
    }
    Position position;
};

// Member 1 of three. Its log begins behind entry 10.
class StreamsTest : public testing::Test {
  protected:
    void SetUp() override {
        base::set_log_level(base::LogLevel::kOff);
        for (std::uint64_t i = 1; i <= 3; ++i)
            members_.push_back({NodeId(i), "m", {"http://127.0.0.1:1"}, {}, false});
        machine_.position = {Index(10), Term(1)};
        raft::WalRecovered nothing;
        auto wal = raft::Wal::open(disk_, {99, NodeId(1)}, &nothing, nullptr).value();
        wal->reset(machine_.position, to_config(members_), nullptr);
        drain();
        wal.reset();
        ReplicaOptions options;
        options.id = NodeId(1);
        options.cluster_id = 99;
        replica_ = Replica::open(options, machine_, {&clock_, &disk_, &peers_}).value();
        drain();
    }
    void drain() {
        while (world_.step()) {
        }
    }

    // Member 2 agrees to everything. Member 3 is there, and has an empty log.
    void answer(const Message& m) {
        Message out;
        out.from = m.to;
        out.to = m.from;
        out.term = m.term;
        const bool empty = m.to == NodeId(3);
        if (m.type == MessageType::kPreVote || m.type == MessageType::kVote) {
            out.type = m.type == MessageType::kVote ? MessageType::kVoteResponse
                                                    : MessageType::kPreVoteResponse;
        } else if (m.type == MessageType::kHeartbeat) {
            out.type = MessageType::kHeartbeatResponse;
            out.context = m.context;
        } else if (m.type == MessageType::kAppend) {
            out.type = MessageType::kAppendResponse;
            out.reject = empty;
            out.index = empty ? m.index : m.index + m.entries.size();
        } else {
            return;
        }
        peers_.handler->on_message(std::move(out));
    }
    // Time passes, in which the others answer or do not.
    void pass(base::Millis time, bool answered) {
        for (const auto until = clock_.now() + time; clock_.now() < until;) {
            clock_.tick();
            drain();
            for (const Message& m : std::exchange(peers_.sent, {}))
                if (answered) answer(m);
            clock_.run_deferred();
            drain();
        }
    }

    sim::World world_{1};
    sim::SimDisk disk_{world_};
    ManualClock clock_;
    KeepingPeers peers_;
    EmptyMachine machine_;
    std::vector<Member> members_;
    std::unique_ptr<Replica> replica_;
};

TEST_F(StreamsTest, ALeaderThatIsElectedAgainStreamsOneSnapshotAnew) {
    pass(base::Millis(3000), true);
    ASSERT_TRUE(replica_->is_leader());
    const Term first = replica_->term();
    ASSERT_EQ(peers_.streams.size(), 1U);
    pass(base::Millis(3000), false);
    ASSERT_TRUE(replica_->is_leader());  // the receiver may be syncing the snapshot
    pass(base::Millis(3000), false);
    ASSERT_FALSE(replica_->is_leader());
    pass(base::Millis(3000), true);
    ASSERT_TRUE(replica_->is_leader());
    ASSERT_GT(replica_->term(), first);
    EXPECT_EQ(peers_.streams.size(), 2U);
    EXPECT_EQ(peers_.streams.back().head.term, replica_->term());
}

TEST_F(StreamsTest, ASnapshotThatIsNotNeededIsAnsweredWithWhatThereIs) {
    Message head;
    head.type = MessageType::kSnapshot;
    head.from = NodeId(2);
    head.to = NodeId(1);
    head.term = Term(5);
    head.index = Index(9);
    head.log_term = Term(1);
    head.payload =
        std::make_shared<const std::string>(encode(raft::ConfigEntry{{}, to_config(members_)}));
    peers_.sent.clear();
    EXPECT_FALSE(peers_.handler->on_snapshot_begin(head));
    drain();
    ASSERT_EQ(peers_.sent.size(), 1U);
    EXPECT_EQ(peers_.sent[0].type, MessageType::kAppendResponse);
    EXPECT_FALSE(peers_.sent[0].reject);
    EXPECT_EQ(peers_.sent[0].index, Index(10));
}

}  // namespace
}  // namespace kvstore
