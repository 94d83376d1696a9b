#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>

#include "api/codec/envelope.h"
#include "api/proto/core_v1_config.pb.h"
#include "apiserver/cache/object_cache.h"
#include "fake_store.h"

namespace apiserver {
namespace {

base::Awaitable<void> wait(CacheSet& caches, std::int64_t revision, int* reached) {
    auto done = co_await caches.wait_for(revision, base::Millis(60'000));
    if (done) ++*reached;
}

base::Awaitable<void> stop(CacheSet& caches, bool* stopped) {
    co_await caches.stop();
    *stopped = true;
}

TEST(CacheSet, OfLargeObjectsItLoadsAFewAtATime) {
    base::Loop loop("test");
    FakeStore store;
    store.revision = 7;
    store.objects = 300;
    store.object_bytes = 500'000;
    CacheSet caches(loop, store);
    caches.start();
    while (!caches.ready())
        loop.context().run_one();
    EXPECT_EQ(store.seen, 300);
    EXPECT_LT(store.largest_answer, 10U << 20);

    bool stopped = false;
    boost::asio::co_spawn(loop.context(), stop(caches, &stopped), boost::asio::detached);
    while (!stopped)
        loop.context().run_one();
}

TEST(CacheSet, WhoWaitsWhileItIsLoadedAgainIsToldThoughNothingWasWritten) {
    base::Loop loop("test");
    FakeStore store;
    store.revision = 7;
    CacheSet caches(loop, store);
    auto& context = loop.context();
    auto run_until = [&](auto done) {
        while (!done())
            context.run_one();
    };
    caches.start();
    run_until([&] { return caches.ready(); });

    store.revision = 0;
    store.end_watch();
    run_until([&] { return !caches.ready(); });
    int reached = 0;
    boost::asio::co_spawn(context, wait(caches, 7, &reached), boost::asio::detached);
    store.revision = 7;
    run_until([&] { return caches.ready(); });
    context.poll();
    EXPECT_EQ(reached, 1);

    bool stopped = false;
    boost::asio::co_spawn(context, stop(caches, &stopped), boost::asio::detached);
    run_until([&] { return stopped; });
}

// A store in which ConfigMap a was made at 2, changed at 3 and deleted at 6, and b was made at 5.
void fill(FakeStore* store) {
    std::map<std::string, std::string> last;
    const auto add = [&](const std::string& name, std::int64_t revision, int version,
                         const std::string& color) {
        auto event = std::make_shared<kvstore::Event>();
        event->is_delete = color.empty();
        event->key = "/registry/configmaps/n/" + name;
        api::core::ConfigMap map;
        map.mutable_metadata()->set_namespace_("n");
        map.mutable_metadata()->set_name(name);
        (*map.mutable_data())["color"] = color;
        const std::string value =
            color.empty() ? "" : api::encode_envelope({"v1", "ConfigMap"}, map);
        event->record =
            kvstore::RecordView{
                .key = event->key, .mod_revision = revision, .version = version, .value = value}
                .encode();
        event->previous = std::exchange(last[name], event->record);
        store->history.push_back(std::move(event));
    };
    add("a", 2, 1, "red");
    add("a", 3, 2, "blue");
    add("b", 5, 1, "green");
    add("a", 6, 0, "");
    store->revision = 7;
}

// The events after `since`, as "2 red, 6 -blue"; "expired" when they are not known.
std::string events_since(CacheSet& caches, std::int64_t since) {
    std::vector<CacheEventPtr> events;
    if (!caches.of(api::resource_of<api::core::ConfigMap>()).events_since(since, &events))
        return "expired";
    std::string out;
    for (const auto& event : events) {
        const auto shown = event->shown().object();
        out += (out.empty() ? "" : ", ") + api::meta_of(*shown).resourceversion() +
               (event->object ? " " : " -") +
               api::as<api::core::ConfigMap>(*shown).data().at("color");
    }
    return out;
}

class Recalling : public testing::Test {
  protected:
    void load() {
        caches_.start();
        while (!caches_.ready())
            loop_.context().run_one();
    }
    ~Recalling() override {
        bool stopped = false;
        boost::asio::co_spawn(loop_.context(), stop(caches_, &stopped), boost::asio::detached);
        while (!stopped)
            loop_.context().run_one();
    }
    base::Loop loop_{"test"};
    FakeStore store_;
    CacheSet caches_{loop_, store_};
};

TEST_F(Recalling, WhatHappenedBeforeTheStartIsKnownWithLastStates) {
    fill(&store_);
    load();
    EXPECT_EQ(events_since(caches_, 1), "2 red, 3 blue, 5 green, 6 -blue");
    EXPECT_EQ(events_since(caches_, 5), "6 -blue");
    // Of a custom resource that nobody has used yet nothing happened.
    std::vector<CacheEventPtr> none;
    api::ResourceInfo widgets;
    widgets.storage_prefix = "/registry/example.com/widgets";
    EXPECT_TRUE(caches_.of(widgets).events_since(2, &none));
}

TEST_F(Recalling, GoesBackToWhatIsCompactedOnly) {
    fill(&store_);
    store_.compacted = 4;
    store_.history.erase(store_.history.begin());
    load();
    EXPECT_GT(store_.asked_for_history, 1);
    EXPECT_EQ(events_since(caches_, 3), "expired");
    EXPECT_EQ(events_since(caches_, 5), "6 -blue");
}

TEST_F(Recalling, NoWatchResumesAcrossTheDeletionOfAnUndecodableValue) {
    fill(&store_);
    auto deletion = std::make_shared<kvstore::Event>(*store_.history.back());
    deletion->previous =
        kvstore::RecordView{.key = deletion->key, .mod_revision = 1, .value = "garbage"}.encode();
    store_.history = {deletion};
    load();
    EXPECT_EQ(events_since(caches_, 5), "expired");
    EXPECT_EQ(events_since(caches_, 6), "");
}

TEST_F(Recalling, ASlowStoreStillYieldsTheLastRevisions) {
    fill(&store_);
    store_.revision = 1'003;
    store_.revisions_in_time = 1'000;
    load();
    EXPECT_EQ(events_since(caches_, 3), "expired");
    EXPECT_EQ(events_since(caches_, 4), "5 green, 6 -blue");
}

TEST_F(Recalling, NoWatchResumesAcrossTheGapAfterATimeout) {
    fill(&store_);
    store_.revisions_in_time = 0;
    load();
    // Evicts whatever was recalled, and nothing else.
    ObjectCache& cache = caches_.of(api::resource_of<api::core::ConfigMap>());
    kvstore::Event event = *store_.history[2];
    auto record = kvstore::RecordView::parse(store_.history[2]->record).value();
    for (std::size_t i = 0; i < kRecentEvents; ++i) {
        record.mod_revision = ++store_.revision;
        event.record = record.encode();
        ASSERT_TRUE(cache.apply(event));
    }
    std::vector<CacheEventPtr> events;
    EXPECT_FALSE(cache.events_since(6, &events));
    EXPECT_TRUE(cache.events_since(7, &events));
}

}  // namespace
}  // namespace apiserver
