// LevelDB's compactions as TablesEnv lets them run.

#include "kvstore/mvcc/tables_env.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <leveldb/write_batch.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <memory>
#include <thread>

#include "kvstore/mvcc/system_env.h"
#include "resting_env.h"

namespace kvstore {
namespace {

class TablesEnvTest : public testing::Test {
  protected:
    void SetUp() override {
        directory_ = std::filesystem::temp_directory_path() /
                     fmt::format("coxswain-tables-{}-{}", ::getpid(),
                                 testing::UnitTest::GetInstance()->current_test_info()->name());
        std::filesystem::remove_all(directory_);
        open();
    }
    void open() {
        leveldb::Options options;
        options.create_if_missing = true;
        options.env = &env_;
        leveldb::DB* db = nullptr;
        ASSERT_TRUE(leveldb::DB::Open(options, directory_.string(), &db).ok());
        db_.reset(db);
    }
    void TearDown() override {
        env_.let_go();
        db_.reset();
        std::filesystem::remove_all(directory_);
    }

    // Makes a table of the keys from `first` on, every second one.
    void add_table(int first) {
        const int before = tables();
        for (int i = first; i < 2000; i += 2)
            ASSERT_TRUE(db_->Put({}, fmt::format("{:06}", i), std::string(100, 'v')).ok());
        ASSERT_TRUE(db_->Write({}, nullptr).ok());
        ASSERT_TRUE(eventually([&] { return tables() == before + 1; })) << "it is not written out";
    }
    int tables(int level) const {
        std::string text;
        EXPECT_TRUE(db_->GetProperty(fmt::format("leveldb.num-files-at-level{}", level), &text));
        return std::stoi(text);
    }
    int tables() const {
        int sum = 0;
        for (int level = 0; level < 7; ++level)
            sum += tables(level);
        return sum;
    }
    // Reads of what only the older of two tables holds.
    void read_past_the_newer_one() const {
        std::string value;
        for (int round = 0; round < 3; ++round)
            for (int i = 0; i < 2000; i += 2)
                ASSERT_TRUE(db_->Get({}, fmt::format("{:06}", i), &value).ok());
    }
    // Which LevelDB by itself would merge.
    void leave_two_tables() {
        add_table(0);
        add_table(1);
        read_past_the_newer_one();
        a_while();
        EXPECT_EQ(tables(), 2);
    }
    template <class Condition>
    static bool eventually(const Condition& condition) {
        for (int k = 0; k < 1000 && !condition(); ++k)
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
        return condition();
    }
    static void a_while() { std::this_thread::sleep_for(std::chrono::milliseconds(200)); }

    RestingEnv target_;
    TablesEnv env_{&target_};
    std::filesystem::path directory_;
    std::unique_ptr<leveldb::DB> db_;
};

TEST_F(TablesEnvTest, LevelDbCompactsATableThatReadsGoPast) {
    add_table(0);
    add_table(1);
    EXPECT_EQ(tables(), 2);
    read_past_the_newer_one();
    EXPECT_TRUE(eventually([&] { return tables() == 1; })) << "the others here then show nothing";
}

TEST_F(TablesEnvTest, HeldBackItDoesNotButWritesMemtablesOut) {
    env_.hold_back({[] { return false; }, nullptr});
    leave_two_tables();
    // With what is held back.
    add_table(1);
    a_while();
    EXPECT_EQ(tables(), 3);
}

TEST_F(TablesEnvTest, ATableIsWrittenWithRestsWhileOthersAreAtWork) {
    std::atomic<bool> may_rest = false;
    env_.hold_back({[] { return false; }, [&] { return may_rest.load(); }});
    add_table(0);
    EXPECT_EQ(target_.rests, 0);
    may_rest = true;
    a_while();  // more than a slice
    add_table(0);
    const int rests = target_.rests;
    EXPECT_GT(rests, 0);
    env_.let_go();
    add_table(0);
    EXPECT_EQ(target_.rests, rests);
}

TEST_F(TablesEnvTest, WithAReasonItCompacts) {
    std::atomic<bool> too_much = false;
    env_.hold_back({[&] { return too_much.load(); }, nullptr});
    leave_two_tables();
    too_much = true;
    env_.reconsider();
    EXPECT_TRUE(eventually([&] { return tables() == 1; }));
    env_.let_go();
}

TEST_F(TablesEnvTest, ACompactionThatIsPendingAtStartupObeysThePolicy) {
    std::atomic<bool> has_room = false;
    const TablesEnv::Policy policy{[&] { return has_room.load(); }, nullptr};
    env_.hold_back(policy);
    while (tables(0) < 4)
        add_table(0);
    // A copy has the files that a crash would leave.
    const auto crashed = directory_.string() + "-crashed";
    std::filesystem::copy(directory_, crashed);
    TearDown();
    directory_ = crashed;
    env_.park();
    open();
    a_while();
    env_.hold_back(policy);
    a_while();
    EXPECT_EQ(tables(0), 4);
    has_room = true;
    env_.reconsider();
    EXPECT_TRUE(eventually([&] { return tables(0) == 0; }));
    env_.let_go();
}

TEST_F(TablesEnvTest, WhatIsAskedForIsNotHeldBack) {
    env_.hold_back({[] { return false; }, nullptr});
    leave_two_tables();
    const TablesEnv::Unheld unheld(env_);
    db_->CompactRange(nullptr, nullptr);
    EXPECT_EQ(tables(), 1);
}

TEST_F(TablesEnvTest, LetGoItCatchesUpAndCanBeClosed) {
    env_.hold_back({[] { return false; }, nullptr});
    leave_two_tables();
    env_.let_go();
    EXPECT_TRUE(eventually([&] { return tables() == 1; }));
}

// The kernel gives EIO for what is not there of a process' memory, as for a bad sector.
TEST(SystemEnv, WhatCannotBeReadIsDamage) {
    leveldb::RandomAccessFile* made = nullptr;
    ASSERT_TRUE(system_env().NewRandomAccessFile("/proc/self/mem", &made).ok());
    const std::unique_ptr<leveldb::RandomAccessFile> file(made);
    leveldb::Slice out;
    char scratch[16];
    const auto status = file->Read(0, sizeof scratch, &out, scratch);
    EXPECT_TRUE(status.IsCorruption()) << status.ToString();
}

TEST(SystemEnv, AFullDiskIsToldFromOtherErrors) {
    leveldb::WritableFile* made = nullptr;
    ASSERT_TRUE(system_env().NewWritableFile("/dev/full", &made).ok());
    const std::unique_ptr<leveldb::WritableFile> file(made);
    EXPECT_TRUE(file->Append("text").ok());
    for (int i = 0; i < 2; ++i) {
        const auto status = file->Flush();
        EXPECT_TRUE(is_disk_full(status)) << status.ToString();
    }
    EXPECT_FALSE(is_disk_full(system_env().NewWritableFile("/nowhere/x", &made)));
}

}  // namespace
}  // namespace kvstore
