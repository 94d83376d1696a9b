#include "kvstore/mvcc/sorter.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>

#include "base/random.h"

namespace kvstore {
namespace {

using Entries = std::vector<std::pair<std::string, std::string>>;

Entries sorted_by(Sorter& sorter, const Entries& entries) {
    for (const auto& [key, value] : entries)
        EXPECT_TRUE(sorter.add(key, value));
    EXPECT_TRUE(sorter.finish());
    Entries out;
    while (sorter.valid()) {
        out.emplace_back(sorter.key(), sorter.value());
        EXPECT_TRUE(sorter.next());
    }
    return out;
}

TEST(Sorter, SortsStablyWhateverFitsIntoItsMemory) {
    base::Random random(1);
    for (const std::size_t run_bytes : {1, 300, 20'000, 8 << 20}) {
        Sorter sorter(std::filesystem::temp_directory_path(), run_bytes);
        for (const int count : {0, 1, 2, 3000, 50}) {
            const std::string shared(random.below(12), 'p');
            Entries entries;
            for (int i = 0; i < count; ++i) {
                std::string key = shared;
                for (auto length = random.below(11); length > 0; --length)
                    key += "\0\xFF"[random.below(2)];
                const std::size_t padding = random.chance(1, 100) ? 10'000 : 0;
                entries.emplace_back(key, std::to_string(i) + std::string(padding, 'v'));
            }
            const Entries got = sorted_by(sorter, entries);
            std::ranges::stable_sort(entries, {}, &Entries::value_type::first);
            EXPECT_TRUE(got == entries) << count << " entries in runs of " << run_bytes;
            sorter.clear();
        }
    }
}

TEST(Sorter, NeedsItsDirectoryOnlyForWhatDoesNotFit) {
    Sorter sorter("/nonexistent", 100);
    EXPECT_EQ(sorted_by(sorter, {{"b", "1"}, {"a", "2"}}), (Entries{{"a", "2"}, {"b", "1"}}));
    sorter.clear();
    ASSERT_TRUE(sorter.add("a", std::string(100, 'v')));
    EXPECT_FALSE(sorter.add("b", ""));
}

}  // namespace
}  // namespace kvstore
