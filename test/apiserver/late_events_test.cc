#include <gtest/gtest.h>

#include <boost/asio/detached.hpp>

#include "api/codec/envelope.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/status.h"
#include "apiserver/operations/read.h"
#include "apiserver/operations/watch.h"
#include "kvstore/mvcc/record.h"
#include "test/apiserver/memory_store.h"

namespace apiserver {
namespace {

// It has no history, and withholds the first read of Events until release() is called.
class SlowEventStore final : public test::MemoryStore {
  public:
    base::Task<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request) override {
        auto out = co_await MemoryStore::range(request);
        if (held_ || request.keys_only() || !request.key().starts_with("/registry/events/"))
            co_return out;
        auto hold = [this](base::UniqueFunction<void(base::Status)> f) { held_ = std::move(f); };
        CO_TRY_VOID(co_await base::suspend<base::Status>(hold));
        co_return out;
    }
    base::Task<std::shared_ptr<kvstore::Watcher>> watch(kvstore::WatchOptions options) override {
        if (options.previous) co_return kvstore::errors::compacted();
        co_return feed_;
    }
    bool is_holding() const { return static_cast<bool>(held_); }
    void release(base::Status status = {}) { std::exchange(held_, nullptr)(std::move(status)); }
    void end_watch() { feed_->cancel(); }
    void drop_changes(bool drops) { drops_changes_ = drops; }

  private:
    using Update = base::Result<kvstore::WatchUpdate>;
    struct Feed final : kvstore::Watcher {
        base::Task<kvstore::WatchUpdate> next() override {
            return base::suspend<Update>([this](auto f) { waiting = std::move(f); });
        }
        void send(Update update) {
            if (waiting) std::exchange(waiting, nullptr)(std::move(update));
        }
        void cancel() override { send(base::unavailable("the watch ended")); }
        std::int64_t created_revision() const override { return 0; }
        base::UniqueFunction<void(Update)> waiting;
    };

    void on_change(const std::string& key, const mvccpb::KeyValue* now) override {
        if (drops_changes_) return;
        auto event = std::make_shared<kvstore::Event>();
        event->key = key;
        event->is_delete = now == nullptr;
        event->record = now != nullptr
                            ? now->SerializeAsString()
                            : kvstore::RecordView{.key = key, .mod_revision = revision()}.encode();
        feed_->send(kvstore::WatchUpdate{revision(), {event}});
    }

    std::shared_ptr<Feed> feed_ = std::make_shared<Feed>();
    base::UniqueFunction<void(base::Status)> held_;
    bool drops_changes_ = false;
};

class LateEvents : public testing::Test {
  protected:
    void start(int other_objects) {
        for (int i = 0; i < other_objects; ++i)
            store_.set("/registry/unknown/" + std::to_string(i), "");
        for (const char* name : {"changed", "deleted", "kept"})
            put(name, "old");
        sequencer_.start({&follower_});
        run_until_held();
    }
    void TearDown() override {
        boost::asio::co_spawn(loop_.context(), sequencer_.stop(), boost::asio::detached);
        loop_.context().poll();
        if (store_.is_holding()) release();
    }

    void put(const std::string& name, const std::string& reason) {
        api::core::Event event;
        event.mutable_metadata()->set_name(name);
        event.set_reason(reason);
        store_.set("/registry/events/n/" + name, api::encode_envelope({"v1", "Event"}, event));
        loop_.context().poll();
    }
    void release(base::Status status = {}) {
        store_.release(std::move(status));
        loop_.context().poll();
    }
    void run_until_held() {
        while (!store_.is_holding())
            loop_.context().run_one();
        loop_.context().poll();
    }

    std::string list(CacheSet& caches) const {
        if (!caches.ready()) return "not ready";
        if (const auto status = caches.of(events_).check_decodable("/registry/events/"); !status)
            return std::to_string(api::http_status(status.error()));
        std::string out;
        for (const auto& [key, cached] : caches.of(events_).objects()) {
            const auto event = api::as<api::core::Event>(cached->object());
            out += event->metadata().name() + "=" + event->reason() + " ";
        }
        return out;
    }
    std::string list() {
        EXPECT_EQ(list(follower_), list(sequencer_));
        return list(sequencer_);
    }

    const api::ResourceInfo& events_ = api::resource_of<api::core::Event>();
    base::Loop loop_{"test"};
    SlowEventStore store_;
    CacheSet sequencer_{loop_, store_};
    CacheSet follower_{loop_, store_, &sequencer_};
};

TEST_F(LateEvents, ASmallClusterLoadsThemBeforeItIsReady) {
    start(100);
    EXPECT_EQ(list(), "not ready");
    release();
    EXPECT_EQ(list(), "changed=old deleted=old kept=old ");
}

TEST_F(LateEvents, ChangesDuringTheLoadReachListsAndResumedWatches) {
    start(11'000);
    const std::int64_t before = store_.revision();
    put("changed", "new");
    put("added", "new");
    store_.erase("/registry/events/n/deleted");
    loop_.context().poll();
    EXPECT_EQ(list(), "429");
    EXPECT_EQ(follower_.revision(), store_.revision());
    WatchSet watches(loop_);
    EXPECT_FALSE(CacheWatch::open(watches, follower_.of(events_), before, {.since = before}));

    release();
    put("later", "new");
    EXPECT_EQ(list(), "added=new changed=new kept=old later=new ");
    std::vector<CacheEventPtr> missed;
    EXPECT_TRUE(follower_.of(events_).events_since(before, &missed));
    EXPECT_EQ(missed.size(), 4U);
}

TEST_F(LateEvents, TheLoadWaitsForItsTurnOnABusyLoop) {
    struct Busy final : base::Account {
        void charge(std::chrono::nanoseconds /*cpu_time*/) override {}
        bool may_run() override { return false; }
        void enqueue(base::UniqueFunction<void()> work) override { turn = std::move(work); }
        base::UniqueFunction<void()> turn;
    };
    const auto account = std::make_shared<Busy>();
    sequencer_.set_background_account(account);
    start(11'000);
    release();
    put("changed", "new");
    EXPECT_EQ(list(), "429");
    EXPECT_EQ(follower_.revision(), store_.revision());

    while (account->turn) {
        std::exchange(account->turn, nullptr)();
        loop_.context().poll();
    }
    EXPECT_EQ(list(), "changed=new deleted=old kept=old ");
}

TEST_F(LateEvents, GetsAndPlainPagesComeFromTheDatastoreMeanwhile) {
    start(11'000);
    Registry registry(store_, sequencer_);
    const auto status_of = [this](auto task) {
        std::optional<int> status;
        const auto run = [&]() -> base::Awaitable<void> {
            const auto result = co_await std::move(task);
            status = result ? 200 : api::http_status(result.error());
        };
        boost::asio::co_spawn(loop_.context(), run(), boost::asio::detached);
        while (!status.has_value())
            loop_.context().run_one();
        return *status;
    };
    EXPECT_EQ(status_of(registry.get(events_, "n", "kept")), 200);
    EXPECT_EQ(status_of(registry.get(events_, "n", "missing")), 404);
    ListQuery query{.resource = &events_};
    EXPECT_EQ(status_of(list_objects(registry, query)), 429);
    query.options.limit = 2;
    EXPECT_EQ(status_of(list_objects(registry, query)), 200);
    query.options.label_selector = "a=b";
    EXPECT_EQ(status_of(list_objects(registry, query)), 429);
}

TEST_F(LateEvents, AFailedLoadIsRepeatedWithoutEndingOtherWatches) {
    start(11'000);
    WatchSet watches(loop_);
    auto& secrets = follower_.of(*api::find_kind("v1", "Secret"));
    const auto watch = CacheWatch::open(watches, secrets, store_.revision(), {}).value();
    put("changed", "new");
    release(kvstore::errors::compacted());
    run_until_held();
    put("added", "new");
    EXPECT_EQ(list(), "429");
    release();
    EXPECT_EQ(list(), "added=new changed=new deleted=old kept=old ");
    EXPECT_TRUE(watch->is_idle());
}

TEST_F(LateEvents, ALoadThatOutlivesItsWatchIsDiscarded) {
    start(11'000);
    put("changed", "new");
    store_.end_watch();
    put("changed", "newest");
    release();
    run_until_held();
    EXPECT_EQ(list(), "429");
    release();
    EXPECT_EQ(list(), "changed=newest deleted=old kept=old ");
}

TEST_F(LateEvents, AllLoopsKeepTheLongerHistoryThatOneAskedFor) {
    start(100);
    release();
    const std::int64_t before = store_.revision();
    follower_.of(events_).stretch_history();
    for (int i = 0; i < 10; ++i)
        put("changed", std::string(kRecentBytes / 8, 'x'));
    std::vector<CacheEventPtr> missed;
    EXPECT_TRUE(sequencer_.of(events_).events_since(before, &missed));
}

TEST_F(LateEvents, AReloadReplacesThePreviousContentAtOnce) {
    start(100);
    release();
    const auto kept = follower_.of(events_).find("/registry/events/n/kept");
    store_.end_watch();
    put("changed", "new");
    store_.erase("/registry/events/n/deleted");
    run_until_held();
    EXPECT_EQ(list(), "not ready");
    EXPECT_EQ(sequencer_.of(events_).objects().size(), 3U);
    EXPECT_EQ(follower_.of(events_).objects().size(), 3U);
    WatchSet watches(loop_);
    const auto watch = CacheWatch::open(watches, follower_.of(events_), follower_.revision(),
                                        {.since = follower_.revision()});
    EXPECT_TRUE(watch.value()->is_idle());

    release();
    EXPECT_EQ(list(), "changed=new kept=old ");
    EXPECT_FALSE(watch.value()->is_idle());
    EXPECT_EQ(follower_.of(events_).find(kept->key()), kept);
}

// Its follower has a loop of its own, which runs only when the test says so.
class StalledFollower : public LateEvents {
  protected:
    void SetUp() override {
        put("changed", "old");
        sequencer_.start({&follower_, &stalled_});
        run_until_held();
        release();
        stalled_loop_.context().poll();
    }

    base::Loop stalled_loop_{"stalled"};
    CacheSet stalled_{stalled_loop_, store_, &sequencer_};
};

TEST_F(StalledFollower, ItsBacklogIsBoundedAndItGetsTheContentAnew) {
    constexpr std::size_t kObjectBytes = 1 << 20;
    const std::string large(kObjectBytes, 'x');
    std::vector<std::weak_ptr<const Cached>> versions;
    for (std::size_t i = 0; i < CacheSet::kMaxBacklogBytes / kObjectBytes; ++i) {
        put("changed", large);
        versions.push_back(sequencer_.of(events_).find("/registry/events/n/changed"));
    }
    put("changed", "new");
    // The history holds a few of the last ones.
    EXPECT_FALSE(versions.front().expired());
    EXPECT_TRUE(versions.at(versions.size() * 2 / 3).expired());
    EXPECT_EQ(list(), "changed=new ");

    EXPECT_TRUE(stalled_.lags());
    stalled_loop_.context().poll();
    EXPECT_EQ(list(stalled_), "not ready");
    while (!stalled_.ready()) {
        loop_.context().poll();
        stalled_loop_.context().poll();
    }
    put("added", "new");
    stalled_loop_.context().poll();
    EXPECT_EQ(list(stalled_), "added=new changed=new ");
    EXPECT_FALSE(stalled_.lags());
}

TEST_F(StalledFollower, ItLagsUntilItHasSeenAReload) {
    store_.end_watch();
    loop_.context().poll();
    put("changed", "new");
    run_until_held();
    EXPECT_TRUE(stalled_.ready());
    EXPECT_TRUE(stalled_.lags());
}

TEST_F(StalledFollower, CatchingUpTakesAsLongAsTheChangeIsMissing) {
    // The write is acknowledged, but the watch does not deliver it.
    store_.drop_changes(true);
    put("changed", "new");
    follower_.announce(store_.revision());
    bool has_returned = false;
    const auto wait = [&]() -> base::Awaitable<void> {
        has_returned = (co_await follower_.catch_up()).has_value();
    };
    boost::asio::co_spawn(loop_.context(), wait(), boost::asio::detached);
    loop_.context().run_for(base::Millis(1200));
    EXPECT_FALSE(has_returned);
    store_.drop_changes(false);
    put("added", "new");
    EXPECT_TRUE(has_returned);
}

}  // namespace
}  // namespace apiserver
