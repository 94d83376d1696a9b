// A database whose first level has so many tables that LevelDB starts no new memtable.

#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <leveldb/env.h>

#include <filesystem>
#include <future>
#include <thread>

#include "base/random.h"
#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/table_loader.h"

namespace kvstore {
namespace {

using namespace std::chrono_literals;

// LevelDB merges nothing until the gate is open.
struct GatedEnv final : leveldb::EnvWrapper {
    GatedEnv() : EnvWrapper(leveldb::Env::Default()) {}
    void Schedule(void (*function)(void*), void* argument) override {
        std::thread([=, wait = opened] {
            wait.wait();
            function(argument);
        }).detach();
    }
    std::promise<void> gate;
    std::shared_future<void> opened = gate.get_future();
};

class FullLevel : public testing::Test {
  protected:
    FullLevel() {
        std::filesystem::create_directory(directory_);
        TableLoader loader(directory_);
        for (const char space : std::string_view("ABCDEFGHIJKL"))
            EXPECT_TRUE(loader.add({&space, 1}, ""));
        EXPECT_TRUE(loader.finish());
        // It puts all tables into the first level.
        EXPECT_TRUE(leveldb::RepairDB(directory_, {}).ok());
        db_ = Database::open({.directory = directory_, .env = &env_}).value();
    }
    ~FullLevel() override {
        db_.reset();
        std::filesystem::remove_all(directory_);
    }

    void expect_a_write_to_pass(const std::function<bool()>& task) {
        auto waiting = std::async(std::launch::async, task);
        std::this_thread::sleep_for(200ms);
        auto write = std::async(std::launch::async, [this] {
            db_->put("key", "value");
            db_->commit();
        });
        EXPECT_EQ(write.wait_for(20s), std::future_status::ready);
        env_.gate.set_value();
        EXPECT_TRUE(waiting.get());
    }

    const std::string directory_ =
        std::filesystem::temp_directory_path() / ("level-" + base::random_uuid());
    GatedEnv env_;
    std::unique_ptr<Database> db_;
};

TEST_F(FullLevel, ASyncHoldsUpNoWrite) {
    expect_a_write_to_pass([this] { return db_->sync().has_value(); });
}

TEST_F(FullLevel, AMergeHoldsUpNoWrite) {
    expect_a_write_to_pass([this] { return db_->defragment("", SIZE_MAX).has_value(); });
}

TEST_F(FullLevel, TheLoopPausesAfterAForkHasWritten) {
    db_->freeze();
    db_->thaw();
    EXPECT_GT(db_->pause(), 0ms);
    env_.gate.set_value();
}

}  // namespace
}  // namespace kvstore
