// The MVCC store on a real LevelDB, and the watch hub. The CPU time includes LevelDB's threads.

#include <benchmark/benchmark.h>

#include <filesystem>

#include "base/check.h"
#include "base/random.h"
#include "kvstore/core/watch_hub.h"
#include "kvstore/mvcc/range_reader.h"
#include "kvstore/mvcc/store.h"
#include "kvstore/proto/rpc.pb.h"

namespace kvstore {
namespace {

constexpr std::int64_t kStoredKeys = 10'000;
constexpr std::size_t kStoredValueBytes = 1024;
// A write's cost depends on the size of the database, so every run writes the same amount.
constexpr std::int64_t kPutsPerRun = 100'000;

std::string numbered_key(std::int64_t number) {
    return fmt::format("/registry/pods/default/web-{:06}", number);
}

// The nth of a sequence that visits all keys in a scattered order.
std::string scattered_key(std::int64_t n) {
    return numbered_key(n * 7919 % kStoredKeys);
}

// kStoredKeys keys in LevelDB's tables, in a temporary directory.
class FilledStore {
  public:
    FilledStore() {
        auto opened = Database::open({.directory = directory_});
        CHECK(opened, "{}", opened.error().message);
        db = std::move(*opened);
        mvcc = std::make_unique<MvccStore>(*db);
        // Hexadecimal digits compress, but not to nothing.
        base::Random random(1);
        while (text_.size() < 2 * kStoredKeys)
            text_ += fmt::format("{:x}", random.next());
        for (std::int64_t n = 0; n < kStoredKeys; ++n)
            put(n);
        db->commit();
        CHECK(db->sync());
    }
    ~FilledStore() {
        mvcc.reset();
        db.reset();
        std::filesystem::remove_all(directory_);
    }

    void put(std::int64_t n) {
        request_.set_key(scattered_key(n));
        request_.mutable_value()->assign(text_, n * 1031 % kStoredKeys, kStoredValueBytes);
        const std::int64_t before = mvcc->revision();
        CHECK(mvcc->put(request_) && mvcc->revision() == before + 1);
    }

    std::shared_ptr<Database> db;
    std::unique_ptr<MvccStore> mvcc;

  private:
    std::filesystem::path directory_ =
        std::filesystem::temp_directory_path() / ("coxswain-micro-" + base::random_uuid());
    std::string text_;
    etcdserverpb::PutRequest request_;
};

// Overwrites keys, and commits after each batch.
void mvcc_put(benchmark::State& state) {
    FilledStore store;
    std::int64_t puts = 0;
    while (state.KeepRunningBatch(state.range(0))) {
        for (std::int64_t i = 0; i < state.range(0); ++i)
            store.put(puts++);
        store.db->commit();
    }
    CHECK(store.mvcc->keys() == kStoredKeys && !store.db->has_uncommitted());
}

void mvcc_get(benchmark::State& state) {
    const FilledStore store;
    etcdserverpb::RangeRequest request;
    std::int64_t gets = 0;
    for (auto _ : state) {
        request.set_key(scattered_key(gets++));
        const auto found = store.mvcc->range(request);
        CHECK(found && found->kvs_size() == 1 && found->kvs(0).key() == request.key());
    }
}

// Reads and encodes adjacent keys, as the server does for a list.
void mvcc_range(benchmark::State& state) {
    const FilledStore store;
    const std::int64_t keys = state.range(0);
    const auto interval = schema::KeyInterval::of(numbered_key(0), numbered_key(keys));
    for (auto _ : state) {
        RangeReader reader(store.db, {.interval = interval});
        while (reader.step(keys)) {
        }
        CHECK(reader.count() == keys && reader.held_bytes() > keys * kStoredValueBytes);
    }
    state.SetItemsProcessed(state.iterations() * keys);
}

struct CountingSink final : WatchSink {
    bool ready() const override { return true; }
    void deliver(std::int64_t, const WatchBatchPtr& batch) override {
        events += std::ssize(batch->events);
    }
    void compacted(std::int64_t, std::int64_t) override {}

    std::int64_t events = 0;
};

// One put, delivered to every watcher of its prefix. Each watcher has its own stream.
void watch_fan_out(benchmark::State& state) {
    FilledStore store;
    std::vector<CountingSink> sinks(state.range(0));
    WatchHub hub(*store.mvcc);
    for (CountingSink& sink : sinks)
        hub.add({.key = "/registry/pods/", .range_end = "/registry/pods0"}, &sink);
    std::vector<RevisionEventsPtr> applied;
    store.mvcc->on_events = [&](RevisionEventsPtr events) { applied = {std::move(events)}; };
    std::int64_t puts = 0;
    for (auto _ : state) {
        store.put(puts++);
        store.db->commit();
        hub.notify(applied);
    }
    for (const CountingSink& sink : sinks)
        CHECK(sink.events == puts);
    state.SetItemsProcessed(puts * state.range(0));
}

}  // namespace

BENCHMARK(mvcc_put)
    ->ArgName("batch")
    ->Arg(1)
    ->Arg(100)
    ->Iterations(kPutsPerRun)
    ->MeasureProcessCPUTime();
BENCHMARK(mvcc_get)->MeasureProcessCPUTime();
BENCHMARK(mvcc_range)->ArgName("keys")->Arg(500)->Arg(kStoredKeys)->MeasureProcessCPUTime();
BENCHMARK(watch_fan_out)->ArgName("watchers")->Arg(1000)->Arg(10'000)->Iterations(5000);

}  // namespace kvstore
