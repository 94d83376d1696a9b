#include "hosts/worker/dial_gate.h"

#include <gtest/gtest.h>

#include <map>

#include "base/random.h"

namespace tools {
namespace {

using Dials = std::vector<DialGate::Dial>;

struct DialGateTest : testing::Test {
    void dial(const Dials& dials) {
        for (const DialGate::Dial one : dials)
            gate.on_dial(one, now);
    }
    DialGate::Effects wait() { return gate.on_time(now = gate.due().value()); }

    DialGate gate;
    base::SteadyTime now;
};

TEST_F(DialGateTest, DropsTheDialsThatHaveWaitedForAConnection) {
    dial({1, 2});
    EXPECT_EQ(wait().pass, 2U);
    dial({3});
    gate.on_established({.dial = 2, .covers = 3}, now);
    EXPECT_EQ(gate.on_time(now).drop, Dials());
    EXPECT_EQ(wait().drop, (Dials{1, 3}));
    EXPECT_FALSE(gate.due());
}

// As when more than 100 requests have waited.
TEST_F(DialGateTest, PassesADialThatTheProgramMadeWhenItHadTheConnection) {
    dial({1, 2});
    wait();
    dial({3});
    gate.on_established({.dial = 2, .covers = 2}, now);
    const auto effects = wait();
    EXPECT_EQ(effects.drop, Dials{1});
    EXPECT_EQ(effects.pass, 3U);
}

TEST_F(DialGateTest, PassesAnotherDialIfOneFailsOrHangs) {
    dial({1, 2, 3, 4, 5});
    EXPECT_EQ(wait().pass, 5U);
    gate.on_closed(5, now);
    EXPECT_EQ(gate.on_time(now).pass, 4U);
    EXPECT_EQ(wait().pass, 3U);
    // The slow one wins, and then the server rejects its certificate.
    gate.on_established({.dial = 4, .covers = 5}, now);
    gate.on_closed(3, now);
    EXPECT_FALSE(gate.on_time(now).pass);
    gate.on_closed(4, now);
    EXPECT_EQ(gate.on_time(now).pass, 2U);
}

TEST_F(DialGateTest, EachDialIsPassedOrDroppedOnceAndSoon) {
    base::Random random(1);
    std::map<DialGate::Dial, base::SteadyTime> held;
    DialGate::Dial dials = 0, passed = 0;
    for (int i = 0; i < 4000 || gate.due(); ++i) {
        // In the second half, no server responds.
        const auto choice = i >= 4000 ? 3 : i < 2000 ? random.below(4) : random.below(8) / 7 * 3;
        if (choice == 0) dial({held.emplace(++dials, now).first->first});
        if (choice == 1) gate.on_established({passed, dials - random.below(dials + 1)}, now);
        if (choice == 2) gate.on_closed(passed - random.below(2), now);
        if (choice != 3 || !gate.due()) continue;
        const auto effects = wait();
        passed = effects.pass.value_or(passed);
        EXPECT_EQ(held.erase(passed), effects.pass ? 1U : 0U);
        for (const DialGate::Dial dropped : effects.drop)
            EXPECT_EQ(held.erase(dropped), 1U);
        EXPECT_TRUE(held.empty() || now < held.begin()->second + DialGate::kAbandoned);
    }
    EXPECT_TRUE(held.empty());
}

}  // namespace
}  // namespace tools
