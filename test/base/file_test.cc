#include "base/file.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <thread>

#include "base/random.h"

namespace {

TEST(WriteFileAtomic, ConcurrentWritersNeitherFailNorMixTheirContents) {
    const std::string path = testing::TempDir() + "coxswain-test-" + base::random_uuid();
    const auto write_often = [&](std::string_view content) {
        for (int i = 0; i < 50; ++i) {
            ASSERT_TRUE(base::write_file_atomic(path, content));
            const std::string found = base::read_file(path).value();
            ASSERT_TRUE(found == "short" || found == "much longer") << found;
        }
    };
    std::thread other(write_often, "short");
    write_often("much longer");
    other.join();
    std::filesystem::remove(path);
}

TEST(WriteFileAtomic, RemovesOnlyItsOwnOldTemporaryFiles) {
    namespace fs = std::filesystem;
    const std::string path = testing::TempDir() + "coxswain-test-" + base::random_uuid();
    for (const auto& [suffix, hours, stays] : {std::tuple(".0123abcd.tmp", 1, false),
                                               {".0123abcd.tmp", 0, true},
                                               {".original.tmp", 1, true},
                                               {".20300101", 1, true}}) {
        const std::string other = path + suffix;
        ASSERT_TRUE(base::write_file_atomic(other, "key"));
        fs::last_write_time(other, fs::last_write_time(other) - std::chrono::hours(hours));
        ASSERT_TRUE(base::write_file_atomic(path, "key"));
        EXPECT_EQ(fs::remove(other), stays) << suffix;
    }
    fs::remove(path);
}

}  // namespace
