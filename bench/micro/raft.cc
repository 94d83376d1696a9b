// The CPU cost of consensus and of the write-ahead log, without sockets or a disk.

#include <benchmark/benchmark.h>

#include <deque>

#include "base/check.h"
#include "raft/core/core.h"
#include "raft/wal/wal.h"

namespace raft {
namespace {

constexpr std::size_t kEntryBytes = 256;

Payload make_payload() {
    return std::make_shared<const std::string>(kEntryBytes, 'x');
}

// Three members whose messages arrive, and whose writes are durable, at once.
class InstantGroup final : EntrySource {
  public:
    static constexpr std::uint64_t kMembers = 3;

    InstantGroup() {
        Recovered recovered;
        for (std::uint64_t id = 1; id <= kMembers; ++id)
            recovered.log.base_config.peers.push_back({NodeId(id)});
        EntrySource& source = *this;
        for (const Peer& peer : recovered.log.base_config.peers)
            members_.emplace_back(CoreOptions{.id = peer.id}, recovered, source);
        for (int ticks = 0; !leader().is_leader(); ++ticks) {
            CHECK(ticks < 1000, "no leader was elected");
            leader().tick();
            settle();
        }
    }

    Core& leader() { return members_.front(); }

    // Carries out all effects. Returns the number of entries applied, summed over the members.
    std::size_t settle() {
        std::size_t applied = 0;
        while (std::ranges::any_of(members_, &Core::has_effects))
            for (Core& member : members_)
                applied += carry_out(member);
        return applied;
    }

  private:
    std::size_t carry_out(Core& member) {
        Effects effects = member.take();
        for (Message& message : effects.messages) {
            Core& receiver = members_[message.to.value() - 1];
            receiver.step(std::move(message));
        }
        if (effects.ticket != 0) member.storage_done(effects.ticket);
        if (!effects.committed.empty()) member.applied(effects.committed.back().index);
        return effects.committed.size();
    }

    std::vector<Entry> read(Index, Index, std::size_t) override {
        CHECK(false, "no member lags, so every entry is cached");
        return {};
    }

    std::deque<Core> members_;
};

// Proposes a batch of entries, and applies them on all three members.
void raft_commit(benchmark::State& state) {
    InstantGroup group;
    const Payload payload = make_payload();
    const std::size_t batch = state.range(0);
    std::uint64_t context = 0;
    for (auto _ : state) {
        for (std::size_t i = 0; i < batch; ++i)
            CHECK(group.leader().propose(payload, ++context) == Reject::kNone);
        CHECK(group.settle() == InstantGroup::kMembers * batch);
    }
    state.SetItemsProcessed(state.iterations() * state.range(0));
}

struct CountingDisk final : Disk {
    base::Result<std::vector<std::string>> list() override { return std::vector<std::string>(); }
    base::Result<std::string> read(const std::string& name, std::uint64_t, std::uint64_t) override {
        return base::not_found(name);
    }
    void submit(DiskBatch batch, base::UniqueFunction<void()> done) override {
        for (const DiskBatch::Write& write : batch.writes)
            written_bytes += write.data.size();
        if (done) done();
    }
    void on_trouble(base::UniqueFunction<void(base::Status)>) override {}

    std::size_t written_bytes = 0;
};

// Encodes and checksums a batch of entries.
void raft_log_append(benchmark::State& state) {
    CountingDisk disk;
    WalRecovered recovered;
    const auto wal = Wal::open(disk, {.cluster_id = 1, .node = NodeId(1)}, &recovered, [] {});
    CHECK(wal, "{}", wal.error().message);
    std::vector<Entry> entries(state.range(0), {.term = Term(1), .payload = make_payload()});
    std::uint64_t last = 0;
    for (auto _ : state) {
        for (Entry& entry : entries)
            entry.index = Index(++last);
        bool is_durable = false;
        (*wal)->append({}, entries, Index(0), [&is_durable] { is_durable = true; });
        CHECK(is_durable);
    }
    CHECK(disk.written_bytes > last * kEntryBytes);
    state.SetItemsProcessed(state.iterations() * state.range(0));
}

}  // namespace

BENCHMARK(raft_commit)->ArgName("entries")->Arg(1)->Arg(100);
BENCHMARK(raft_log_append)->ArgName("entries")->Arg(1)->Arg(100);

}  // namespace raft
