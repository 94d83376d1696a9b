#include "hosts/worker/dial_gate.h"

#include <gtest/gtest.h>

#include <set>

#include "base/random.h"

namespace tools {
namespace {

using Dials = std::vector<DialGate::Dial>;

constexpr base::SteadyTime kFirstDial{};

TEST(DialGate, DropsTheDialsThatHaveWaitedForAConnection) {
    DialGate gate;
    EXPECT_EQ(gate.on_dial(1, kFirstDial).pass, 1U);
    EXPECT_FALSE(gate.on_dial(2, kFirstDial).pass);
    gate.on_established(1, kFirstDial);
    // The program had begun this one before it had the connection.
    EXPECT_FALSE(gate.on_dial(3, kFirstDial).pass);
    EXPECT_EQ(gate.on_time(kFirstDial).drop, Dials());
    EXPECT_EQ(gate.on_time(gate.due().value()).drop, (Dials{2, 3}));
    EXPECT_FALSE(gate.due());
    EXPECT_EQ(gate.on_dial(4, kFirstDial + DialGate::kHandOver).pass, 4U);
}

TEST(DialGate, PassesTheNextDialIfOneFailsOrHangs) {
    DialGate gate;
    for (const DialGate::Dial dial : Dials{1, 2, 3, 4, 5})
        gate.on_dial(dial, kFirstDial);
    EXPECT_EQ(gate.on_closed(1, kFirstDial).pass, 2U);
    const auto later = kFirstDial + DialGate::kPatience;
    EXPECT_EQ(gate.on_time(later).pass, 3U);
    // The slow one wins, and then the server rejects its certificate.
    gate.on_established(2, later);
    EXPECT_FALSE(gate.on_closed(3, later).pass);
    EXPECT_EQ(gate.on_closed(2, later).pass, 4U);
}

TEST(DialGate, EachDialIsPassedOrDroppedOnce) {
    base::Random random(1);
    DialGate gate;
    auto now = kFirstDial;
    std::set<DialGate::Dial> held;
    DialGate::Dial dials = 0, passed = 0;
    const auto carry_out = [&](const DialGate::Effects& effects) {
        passed = effects.pass.value_or(passed);
        EXPECT_EQ(held.erase(passed), effects.pass ? 1U : 0U);
        for (const DialGate::Dial dial : effects.drop)
            EXPECT_EQ(held.erase(dial), 1U);
    };
    for (int i = 0; i < 2000; ++i) {
        const auto choice = random.below(4);
        if (choice == 0) carry_out(gate.on_dial(*held.insert(++dials).first, now));
        if (choice == 1) carry_out(gate.on_established(passed, now));
        if (choice == 2) carry_out(gate.on_closed(passed - random.below(2), now));
        if (choice == 3) carry_out(gate.on_time(now += base::Millis(random.below(1500))));
    }
    while (const auto due = gate.due())
        carry_out(gate.on_time(*due));
    EXPECT_TRUE(held.empty());
}

}  // namespace
}  // namespace tools
