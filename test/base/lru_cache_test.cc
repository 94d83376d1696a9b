#include "base/lru_cache.h"

#include <gtest/gtest.h>

namespace base {
namespace {

constexpr std::size_t kOneEntry = LruCache<int>::entry_bytes(1);

std::string keys_in(LruCache<int>& cache) {
    std::string out;
    for (const char* key : {"a", "b", "c", "d"})
        if (cache.find(key) != nullptr) out += key;
    return out;
}

TEST(LruCache, ALargeValueEvictsAsManyOfTheLeastRecentlyUsedAsItNeeds) {
    LruCache<int> cache(3 * kOneEntry);
    for (const char* key : {"a", "b", "c"})
        cache.put(key, 1, 0);
    cache.find("a");
    cache.put("d", 2, kOneEntry);
    EXPECT_EQ(keys_in(cache), "ad");
    cache.put("d", 3, 0);
    EXPECT_EQ(*cache.find("d"), 3);
    EXPECT_EQ(cache.bytes(), 2 * kOneEntry);
}

TEST(LruCache, AnOversizedKeyOrValueIsNotKeptAndLeavesNoOldValue) {
    LruCache<int> cache(3 * kOneEntry);
    cache.put("a", 1, 0);
    cache.put("b", 1, 0);
    cache.put(std::string(3 * kOneEntry, 'k'), 1, 0);
    cache.put("b", 2, 3 * kOneEntry);
    EXPECT_EQ(keys_in(cache), "a");
    EXPECT_EQ(cache.bytes(), kOneEntry);
}

TEST(LruCache, AnExpiredEntryIsNotFoundAndGoesWithTheNextPut) {
    LruCache<int> cache(3 * kOneEntry);
    cache.put("a", 1, 0, Millis(0));
    EXPECT_EQ(keys_in(cache), "");
    cache.put("b", 1, 0, std::chrono::hours(1));
    EXPECT_EQ(keys_in(cache), "b");
    EXPECT_EQ(cache.bytes(), kOneEntry);
}

}  // namespace
}  // namespace base
