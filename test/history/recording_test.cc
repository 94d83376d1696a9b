#include "kvstore/history/recording.h"

#include <gmock/gmock.h>

namespace history {
namespace {

// A put of "new" at revision 2 that was acknowledged, and a datastore without changes.
Recording after_a_put() {
    Recording out;
    out.operations.push_back({.key = "k",
                              .kind = linearizable::Kind::kPut,
                              .value = "new",
                              .invoked_us = 1,
                              .returned_us = 2,
                              .revision = 2});
    return out;
}

Recording after_a_put_that_stored(const std::string& value) {
    Recording out = after_a_put();
    EXPECT_EQ(out.changes.add({.key = "k", .record = {value, 2, 2, 1}}), std::nullopt);
    return out;
}

TEST(Recording, AnAcknowledgedWriteMustBeStoredAtItsRevision) {
    const auto is_lost = testing::ElementsAre(testing::HasSubstr("put k = new"));
    EXPECT_THAT(check_no_write_is_lost(after_a_put_that_stored("new")), testing::IsEmpty());
    EXPECT_THAT(check_no_write_is_lost(after_a_put_that_stored("other")), is_lost);
    EXPECT_THAT(check_no_write_is_lost(after_a_put()), is_lost);
}

TEST(Recording, AWriteWithoutAResponseMayBeLost) {
    Recording recording = after_a_put();
    recording.operations[0].returned_us.reset();
    EXPECT_THAT(check_no_write_is_lost(recording), testing::IsEmpty());
}

}  // namespace
}  // namespace history
