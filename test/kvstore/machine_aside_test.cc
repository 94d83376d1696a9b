// Who watches what a command does that is carried out aside, and what a process that ends in the
// middle of it leaves.

#include <gtest/gtest.h>

#include <filesystem>

#include "base/random.h"
#include "kvstore/node/machine.h"
#include "kvstore/mvcc/schema.h"

namespace kvstore {
namespace {

class MachineAside : public testing::Test, public WatchSink {
  protected:
    MachineAside()
        : root_(std::filesystem::temp_directory_path() / ("machine-" + base::random_uuid())) {
        open();
        for (int i = 0; i < 20; ++i) {
            Command command;
            command.mutable_put()->set_key("a" + std::to_string(10 + i) + std::string(10'000, 'x'));
            machine_->apply({raft::Index(++index_), raft::Term(1), false},
                            command.SerializeAsString());
        }
        machine_->end_of_batch({raft::Index(index_), raft::Term(1)});
    }
    ~MachineAside() override {
        close();
        std::filesystem::remove_all(root_);
    }
    // Work that was handed out holds the database open too.
    void close() {
        work_ = nullptr;
        then_ = nullptr;
        machine_.reset();
    }
    void open() {
        close();
        Machine::Options options;
        options.directory = root_;
        options.database.slice_bytes = 100;
        options.database.write_buffer_bytes = 64 << 10;
        options.now_ms = [this] { return now_ms_; };
        options.in_background = [this](Lane, auto work, auto then) {
            work_ = std::move(work);
            then_ = std::move(then);
        };
        std::filesystem::create_directories(options.directory);
        auto machine = Machine::open(std::move(options));
        ASSERT_TRUE(machine) << machine.error().message;
        machine_ = std::move(*machine);
    }
    void begin_deletion() {
        Command command;
        command.mutable_delete_range()->set_key("a");
        command.mutable_delete_range()->set_range_end("b");
        machine_->apply_aside(
            {raft::Index(++index_), raft::Term(1), true}, command.SerializeAsString(),
            [this](ApplyResult result) {
                auto& response = dynamic_cast<MachineOutput&>(*result).response;
                deleted_ = std::get<etcdserverpb::DeleteRangeResponse>(*response).deleted();
            });
    }
    // Each operation is r, d or p, and then its key, which for a deletion is a prefix.
    void run_txn(const std::vector<std::string>& operations) {
        Command command;
        for (const std::string& text : operations) {
            auto& op = *command.mutable_txn()->add_success();
            const std::string key = text.substr(1);
            if (text[0] == 'r') op.mutable_request_range()->set_key(key);
            if (text[0] == 'p') op.mutable_request_put()->set_key(key);
            if (text[0] != 'd') continue;
            op.mutable_request_delete_range()->set_key(key);
            op.mutable_request_delete_range()->set_range_end(schema::prefix_end(key));
        }
        ASSERT_TRUE(machine_->database().sync());
        machine_->apply_aside({raft::Index(++index_), raft::Term(1), false},
                              command.SerializeAsString(), [](ApplyResult) {});
        work_();
        then_();
    }
    // Ends the process, which loses what is in no table yet.
    bool leaves_a_part_of_revision_22() {
        close();
        const auto db = Database::open({.directory = root_ / "0"}).value();
        return db->get(schema::revision_key(22, 0)) && !db->get(schema::revision_key(22, 19));
    }
    void watch(std::int64_t tag, const std::string& key, const std::string& end) {
        WatchHub::Request request;
        request.key = key;
        request.range_end = end;
        request.tag = tag;
        machine_->hub().add(request, this);
    }
    bool ready() const override { return true; }
    void deliver(std::int64_t tag, const WatchBatchPtr& batch) override {
        EXPECT_EQ(batch->revision, 22);
        seen_[tag] += batch->events.size();
    }
    void compacted(std::int64_t, std::int64_t) override { ADD_FAILURE(); }

    std::filesystem::path root_;
    std::unique_ptr<Machine> machine_;
    base::UniqueFunction<void()> work_, then_;
    std::uint64_t index_ = 0;
    std::int64_t now_ms_ = 0;
    std::int64_t deleted_ = 0;
    std::map<std::int64_t, std::size_t> seen_;
};

TEST_F(MachineAside, OnlyASlowlyFilledMemtableIsFlushedEarly) {
    const auto flushes_after = [this](std::size_t bytes) {
        machine_->database().put("filler", std::string(bytes, 'x'));
        machine_->database().commit();
        now_ms_ += 1000;
        machine_->trim_memtable();
        if (!work_) return false;
        std::exchange(work_, nullptr)();
        then_();
        return true;
    };
    open();
    EXPECT_FALSE(flushes_after(7'000));
    EXPECT_TRUE(flushes_after(7'000));
    EXPECT_LT(machine_->database().memtable_bytes(), 7'000U);
    EXPECT_FALSE(flushes_after(18'000));
    EXPECT_FALSE(flushes_after(18'000));
}

TEST_F(MachineAside, WhoWatchedItsKeysIsToldOfIt) {
    watch(1, "a15", "a16");
    watch(2, "", std::string(1, '\0'));
    watch(3, "b", "");
    begin_deletion();
    watch(4, "a11", "a14");
    work_();
    EXPECT_EQ(machine_->store().keys(), 20);
    then_();
    EXPECT_EQ(deleted_, 20);
    EXPECT_EQ(machine_->store().keys(), 0);
    EXPECT_EQ(seen_, (std::map<std::int64_t, std::size_t>{{1, 1}, {2, 20}, {4, 3}}));
    EXPECT_FALSE(machine_->hub().pump());
}

// Nobody is told while it goes on: those who came read it from history.
TEST_F(MachineAside, WhoCameMeanwhileReadsIt) {
    watch(1, "b", "");
    begin_deletion();
    watch(2, "a11", "a14");
    work_();
    watch(3, "a15", "a16");
    watch(4, "b", "");
    then_();
    EXPECT_TRUE(seen_.empty());
    EXPECT_EQ(machine_->hub().behind(), 2U);
    while (machine_->hub().pump()) {
    }
    EXPECT_EQ(seen_, (std::map<std::int64_t, std::size_t>{{2, 3}, {3, 1}}));
}

TEST_F(MachineAside, IsCarriedOutAgainByTheNextProcess) {
    ASSERT_TRUE(machine_->database().sync());
    begin_deletion();
    work_();
    then_();
    EXPECT_EQ(machine_->store().keys(), 0);
    EXPECT_TRUE(leaves_a_part_of_revision_22());
    open();
    EXPECT_EQ(machine_->applied().index.value(), 20U);
    EXPECT_EQ(machine_->store().keys(), 20);
    EXPECT_EQ(machine_->store().revision(), 21);
    index_ = 20;
    begin_deletion();
    work_();
    then_();
    EXPECT_EQ(deleted_, 20);
    EXPECT_EQ(machine_->store().revision(), 22);
}

TEST_F(MachineAside, ATransactionsDeletionsAreWrittenInSlicesToo) {
    run_txn({"rb", "da2", "da1", "pb"});
    EXPECT_EQ(machine_->store().keys(), 1);
    EXPECT_TRUE(leaves_a_part_of_revision_22());
    open();
    EXPECT_EQ(machine_->store().keys(), 20);
    EXPECT_EQ(machine_->store().revision(), 21);
}

TEST_F(MachineAside, ATransactionThatSeesItsWritesIsOneBatch) {
    for (const auto& operations : std::vector<std::vector<std::string>>{
             {"da", "ra"}, {"da1", "da"}, {"pb", "da"}}) {
        index_ = 20;
        run_txn(operations);
        EXPECT_EQ(machine_->store().keys(), operations[0] == "pb" ? 1 : 0);
        EXPECT_FALSE(leaves_a_part_of_revision_22()) << operations[0] << operations[1];
        open();
    }
}

}  // namespace
}  // namespace kvstore
