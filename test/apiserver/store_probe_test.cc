#include "apiserver/discovery/store_probe.h"

#include <gtest/gtest.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <thread>

#include "fake_store.h"
#include "kvstore/client/drained.h"

namespace apiserver {
namespace {

base::Awaitable<void> stop(CacheSet& caches, base::TaskGroup& tasks, bool* stopped) {
    co_await tasks.stop();
    co_await caches.stop();
    *stopped = true;
}

TEST(StoreProbe, AChangeOfLeaderIsNoTroubleAndALongerSilenceIs) {
    base::Loop loop("test");
    auto& context = loop.context();
    FakeStore store;
    store.revision = 7;
    CacheSet caches(loop, store);
    base::TaskGroup tasks(loop);
    caches.start();
    while (!caches.ready())
        context.run_one();

    StoreProbe probe(store, caches, tasks);
    const auto ask = [&](const std::string& cluster = "") {
        probe.note_request();
        const std::string said = probe.trouble(cluster);
        context.poll();
        return said;
    };
    EXPECT_EQ(ask(), "the datastore has not responded yet");
    EXPECT_EQ(ask(), "");
    EXPECT_EQ(ask("abc"), "this server belongs to another cluster");

    store.revision = 0;
    EXPECT_EQ(ask(), "");
    EXPECT_EQ(ask(), "");
    std::this_thread::sleep_for(probe.patience() + base::Millis(10));
    EXPECT_TRUE(probe.is_waiting());
    EXPECT_EQ(ask(), "the datastore is not responding");
    store.revision = 7;
    ask();
    EXPECT_EQ(ask(), "");

    EXPECT_FALSE(probe.is_waiting());

    StoreProbe of_worker(store, caches, tasks, &probe);
    of_worker.trouble("");
    context.poll();
    store.is_drained = true;
    ask();
    EXPECT_EQ(of_worker.trouble(""), kvstore::kDrained);

    bool stopped = false;
    boost::asio::co_spawn(context, stop(caches, tasks, &stopped), boost::asio::detached);
    while (!stopped)
        context.run_one();
}

}  // namespace
}  // namespace apiserver
