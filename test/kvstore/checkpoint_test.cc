#include "kvstore/backup/checkpoint.h"

#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <thread>

#include "kvstore/mvcc/snapshot.h"

namespace kvstore {
namespace {

// The parameter is the parent of the checkpoints. /dev/shm is another file system.
class CheckpointTest : public testing::TestWithParam<const char*> {
  protected:
    ~CheckpointTest() override {
        std::filesystem::remove_all(from_);
        std::filesystem::remove_all(to_);
    }
    static std::string new_directory(std::string parent) {
        parent += "/coxswain-test-XXXXXX";
        return ::mkdtemp(parent.data());
    }
    const std::string from_ = new_directory("/tmp");
    const std::string to_ = new_directory(GetParam());
};

TEST_P(CheckpointTest, IsConsistentAndIndependentWhileTheSourceFlushesAndCompacts) {
    constexpr int kKeys = 200;
    DatabaseDirectory directory(from_, {});
    const auto source = directory.open().value();
    const auto set_all = [](Database& db, int value) {
        for (int key = 0; key < kKeys; ++key)
            db.put(std::to_string(key), std::to_string(value));
        db.commit();
        EXPECT_TRUE(db.sync());
    };
    set_all(*source, 0);
    std::atomic<int> synced = 0, copies = 0;
    std::jthread writer([&](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
            // A bounded number of changes for each copy, so that a slow host can complete it.
            if (synced >= 8 * copies) {
                std::this_thread::yield();
                continue;
            }
            set_all(*source, synced + 1);
            ++synced;
        }
    });
    while (++copies <= 30) {
        const int at_least = synced;
        const auto written = write_checkpoint({.from = from_, .to = to_});
        ASSERT_TRUE(written) << written.error().message;
        DatabaseDirectory copied(to_, {});
        const auto copy = copied.open();
        ASSERT_TRUE(copy) << copy.error().message;
        const std::string value = (*copy)->get("0").value();
        EXPECT_GE(std::stoi(value), at_least);
        EXPECT_EQ((*copy)->get(std::to_string(kKeys - 1)), value);
        set_all(**copy, -1);
    }
    writer = {};
    EXPECT_EQ(source->get("0"), std::to_string(synced));
}

TEST_P(CheckpointTest, AnEmptyDirectoryIsNotAnEmptyDatabase) {
    EXPECT_EQ(write_checkpoint({.from = from_, .to = to_}).error().code, base::Code::kNotFound);
}

INSTANTIATE_TEST_SUITE_P(, CheckpointTest, testing::Values("/tmp", "/dev/shm"));

}  // namespace
}  // namespace kvstore
