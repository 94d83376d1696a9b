#include <gtest/gtest.h>

#include "apiserver/cache/object_cache.h"
#include "base/blocking.h"
#include "test/apiserver/live_store.h"

namespace apiserver {
namespace {

base::Task<void> read_after_dropped_requests(base::Loop& loop) {
    test::LiveStore store;
    CacheSet caches(loop, store);
    caches.start();
    const auto loaded = co_await caches.wait_fresh();
    EXPECT_TRUE(loaded);
    store.erase("/other/key");  // a revision without an event
    store.progress_requests_to_drop = 2;
    const auto fresh = co_await caches.wait_fresh();
    EXPECT_EQ(store.progress_requests_to_drop, 0);
    co_await caches.stop();
    CO_TRY_VOID(fresh);
    co_return base::Status();
}

TEST(CacheProgress, AConsistentReadRepeatsADroppedProgressRequest) {
    EXPECT_TRUE(base::run_blocking<void>(read_after_dropped_requests));
}

}  // namespace
}  // namespace apiserver
