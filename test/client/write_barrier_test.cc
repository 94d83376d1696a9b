#include "api/client/write_barrier.h"

#include <gtest/gtest.h>

#include "api/proto/core_v1_pod.pb.h"

namespace api {
namespace {

class WriteBarrierTest : public testing::Test {
  protected:
    static std::shared_ptr<core::Pod> pod(const char* name, int revision) {
        auto out = std::make_shared<core::Pod>();
        out->mutable_metadata()->set_name(name);
        out->mutable_metadata()->set_resourceversion(std::to_string(revision));
        return out;
    }
    void deliver(const ObjectPtr& object) {
        cache_.put(key_of(*object), object);
        barrier_.on_event(*object);
    }

    base::Loop loop_{"test"};
    WorkQueue queue_{loop_};
    ObjectCache cache_{0};
    WriteBarrier barrier_{cache_};
};

TEST_F(WriteBarrierTest, HoldsOnlyItsKeyUntilTheLastWriteIsCached) {
    queue_.add("owner");
    queue_.add("other");
    barrier_.wrote(queue_, "owner", *pod("b", 7));
    barrier_.wrote(queue_, "owner", *pod("a", 5));
    deliver(pod("a", 5));
    EXPECT_EQ(queue_.size(), 1U);
    deliver(pod("b", 7));
    EXPECT_EQ(queue_.size(), 2U);
    // The event may come before the response.
    barrier_.wrote(queue_, "owner", *pod("b", 7));
    EXPECT_EQ(queue_.size(), 2U);
}

TEST_F(WriteBarrierTest, WaitsForADeletionThroughEarlierChanges) {
    deliver(pod("a", 1));
    barrier_.deleted(queue_, "owner", *pod("a", 1));
    queue_.add("owner");
    deliver(pod("a", 2));
    EXPECT_EQ(queue_.size(), 0U);
    const auto terminating = pod("a", 3);
    terminating->mutable_metadata()->mutable_deletiontimestamp()->set_seconds(1);
    deliver(terminating);
    EXPECT_EQ(queue_.size(), 1U);
}

TEST_F(WriteBarrierTest, OnlyAListThatBeganLaterShowsThatAWriteIsLost) {
    barrier_.begin_list();
    barrier_.wrote(queue_, "owner", *pod("a", 9));
    barrier_.end_list(8);
    EXPECT_EQ(queue_.size(), 0U);
    barrier_.begin_list();
    barrier_.end_list(3);
    EXPECT_EQ(queue_.size(), 1U);
}

}  // namespace
}  // namespace api
