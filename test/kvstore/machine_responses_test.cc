// The budget of responses, and that it never changes what a command does.

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "base/random.h"
#include "kvstore/mvcc/range_reader.h"
#include "kvstore/node/machine.h"

namespace kvstore {
namespace {

class MachineResponses : public testing::Test {
  protected:
    static constexpr std::size_t kLimitBytes = std::size_t{8} << 20;
    static constexpr std::size_t kValueBytes = 100'000;
    static constexpr int kKeys = 100;  // together above the limit

    void SetUp() override {
        Machine::Options options;
        options.directory = root_;
        options.now_ms = [] { return std::int64_t{0}; };
        options.response_bytes = kLimitBytes;
        auto machine = Machine::open(std::move(options));
        ASSERT_TRUE(machine) << machine.error().message;
        machine_ = std::move(*machine);
        for (int i = 0; i < kKeys; ++i) {
            Command command;
            command.mutable_put()->set_key("k" + std::to_string(100 + i));
            command.mutable_put()->set_value(std::string(kValueBytes, 'x'));
            apply(command, false);
        }
    }
    void TearDown() override {
        machine_.reset();
        std::filesystem::remove_all(root_);
    }

    template <class Message>
    static Message parsed(const std::string& text) {
        Message out;
        EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &out)) << text;
        return out;
    }
    ApplyResult apply(const Command& command, bool is_awaited) {
        const raft::Position at{raft::Index(++index_), raft::Term(1)};
        auto out = machine_->apply({at.index, at.term, is_awaited}, command.SerializeAsString());
        machine_->end_of_batch(at);
        return out;
    }
    static std::string error_of(const ApplyResult& result) {
        const auto& response = dynamic_cast<MachineOutput&>(*result).response;
        return response ? "" : response.error().message;
    }
    base::Result<etcdserverpb::RangeResponse> range(const std::string& text) {
        ResponseBudget budget(machine_->response_memory());
        return machine_->store().range(parsed<etcdserverpb::RangeRequest>(text), &budget);
    }

    const std::string put_and_read_ = R"(txn {
        success { request_txn { success { request_range { key: "k" range_end: "l" } } } }
        success { request_put { key: "x" value: "1" } } })";
    const std::filesystem::path root_ =
        std::filesystem::temp_directory_path() / ("machine-" + base::random_uuid());
    std::unique_ptr<Machine> machine_;
    std::uint64_t index_ = 0;
};

TEST_F(MachineResponses, AMemberWithoutTheClientReadsNothing) {
    apply(parsed<Command>(put_and_read_), false);
    EXPECT_EQ(machine_->store().counters().ranges, 0U);
    EXPECT_TRUE(machine_->store().record("x", 0));
}

TEST_F(MachineResponses, AWriteAboveTheBudgetIsAppliedAndItsErrorSaysSo) {
    EXPECT_TRUE(error_of(apply(parsed<Command>(put_and_read_), true))
                    .ends_with("the transaction's success branch was applied at revision 102"));
    EXPECT_TRUE(machine_->store().record("x", 0));
    EXPECT_EQ(machine_->response_memory()->used_bytes(), 0U);
}

TEST_F(MachineResponses, SoIsADeletionThatIsAppliedAside) {
    const auto command =
        parsed<Command>(R"(delete_range { key: "k" range_end: "l" prev_kv: true })");
    std::string error;
    machine_->apply_aside({raft::Index(++index_), raft::Term(1), true}, command.SerializeAsString(),
                          [&](const ApplyResult& result) { error = error_of(result); });
    EXPECT_TRUE(error.ends_with("the request was applied at revision 102")) << error;
    EXPECT_EQ(machine_->store().keys(), 0);
}

TEST_F(MachineResponses, ReadsAboveTheBudgetFail) {
    EXPECT_EQ(range(R"(key: "k" range_end: "l")").error().message, response_too_large().message);
    EXPECT_FALSE(range(R"(key: "k" range_end: "l" sort_target: MOD)"));
    ResponseBudget budget(machine_->response_memory());
    std::string reads;
    for (int i = 0; i < 100; ++i)
        reads += R"(success { request_range { key: "k100" } })";
    EXPECT_FALSE(machine_->store().read_txn(parsed<etcdserverpb::TxnRequest>(reads), &budget));
}

TEST_F(MachineResponses, AnEncodedRangeStopsAtTheBudget) {
    RangeReader reader(machine_->shared_database(),
                       {.interval = schema::KeyInterval::of("k", "l"),
                        .budget = std::make_shared<ResponseBudget>(machine_->response_memory())});
    while (reader.step(kKeys + 1)) {
    }
    EXPECT_TRUE(reader.is_over_budget());
    EXPECT_LT(reader.held_bytes(), kLimitBytes + kValueBytes);
}

TEST_F(MachineResponses, ASortedRangePaysOnlyForWhatItKeeps) {
    const auto last = range(R"(key: "k" range_end: "l" sort_order: DESCEND limit: 2)");
    ASSERT_TRUE(last);
    EXPECT_EQ(last->kvs(1).key(), "k198");
    EXPECT_TRUE(last->more());
    EXPECT_EQ(range(R"(key: "k" range_end: "l" sort_target: MOD keys_only: true)")->kvs_size(),
              kKeys);
}

TEST_F(MachineResponses, UnsentResponsesShareTheLimitButLeaveRoomForSmallOnes) {
    const std::string large = R"(key: "k" range_end: "l" limit: 30)";
    auto unsent = machine_->response_memory()->hold(std::string(kLimitBytes, 'x'));
    EXPECT_FALSE(range(large));
    EXPECT_TRUE(range(R"(key: "k100")"));
    unsent.reset();
    EXPECT_TRUE(range(large));
}

TEST_F(MachineResponses, APutThatCopiesALargeValueSharesNoBatch) {
    const std::string put = R"({ key: "k100" ignore_value: true })";
    EXPECT_TRUE(machine_->takes_long(parsed<Command>("put " + put)));
    const auto txn = parsed<Command>("txn { failure { request_put " + put + " } }");
    EXPECT_TRUE(machine_->takes_long(txn));
    EXPECT_TRUE(machine_->store().copies_more_than(txn.txn(), kValueBytes));
    EXPECT_FALSE(machine_->store().copies_more_than(txn.txn(), 2 * kValueBytes));
}

}  // namespace
}  // namespace kvstore
