// The faults that test/integration/doctor_test.py cannot inject on one machine.

#include "hosts/doctor/doctor.h"

#include <gtest/gtest.h>

#include "hosts/system/network_probes.h"

namespace tools {
namespace {

Facts healthy_facts() {
    Facts facts;
    for (const std::string name : {"a", "b", "c"}) {
        MemberFacts m{name, {name, "url"}, name + ":2380", name + ":2379", name + ":6443"};
        m.metrics = m.quorum = m.ready = "ok";
        m.status = StoreStatus{.leader = 1, .applied = 50'000, .size = 1, .quota = 100};
        m.hash = DataHash{1, 5};
        m.report = NodeReport{.time = 1000,
                              .disk = {.free = 1e10, .total = 1e12},
                              .certificates = {{.managed = true, .expires = 1900}},
                              .holds_vip = name == "a"};
        facts.members.push_back(m);
    }
    return facts;
}

// For three members, of which b has the fault.
void expect_findings(const std::string& wanted, void (*fault)(MemberFacts&)) {
    Facts facts = healthy_facts();
    fault(facts.members[1]);
    std::string out;
    for (const Finding& f : diagnose(facts).findings)
        out += (f.is_error ? "error " : "warning ") + f.check;
    EXPECT_EQ(out, wanted);
}

TEST(Doctor, EachFaultHasOneFinding) {
    expect_findings("", [](auto& b) { b.report->clock_offset = 1.5; });
    expect_findings("warning clock", [](auto& b) { b.report->clock_offset = -5; });
    expect_findings("error clock", [](auto& b) { b.report->clock_offset = 400; });
    expect_findings("warning disk", [](auto& b) { b.report->disk.free = 1e9; });
    expect_findings("error disk", [](auto& b) { b.report->disk.free = 1e6; });
    expect_findings("warning certificate", [](auto& b) { b.report->time = 1800; });
    expect_findings("error certificate", [](auto& b) { b.report->time = 2000; });
    expect_findings("warning boot", [](auto& b) { b.report->starts_at_boot = false; });
    expect_findings("error vrrp", [](auto& b) { b.report->holds_vip = true; });
    expect_findings("error link", [](auto& b) { b.links = TextByName{{"c:2380", "timeout"}}; });
    expect_findings("error link", [](auto& b) {
        b.links = TextByName{{"c:2380", "x"}, {"c:2379", "x"}, {"c:6443", "x"}};
    });
    expect_findings("warning loss", [](auto& b) { b.links = TextByName{{"c:2380", kPortLossy}}; });
    expect_findings("warning redundancy", [](auto& b) { b.node.is_learner = true; });
    expect_findings("error hash", [](auto& b) { b.hash->hash = 2; });
    expect_findings("error cluster", [](auto& b) { b.status->cluster = "2"; });
    expect_findings("warning lag", [](auto& b) { b.status->applied = 7; });
    expect_findings("warning quota", [](auto& b) { b.status->size = 90; });
    expect_findings("error apiserver", [](auto& b) { b.ready = base::unavailable("500"); });
    expect_findings("warning version",
                    [](auto& b) { b.metrics = "\ncoxswain_build_info{version=\"2\"} 1\n"; });
    expect_findings("warning memory",
                    [](auto& b) { b.metrics = "\ncoxswain_memory_stored_pressure 1\n"; });
    expect_findings("warning reload", [](auto& b) {
        b.metrics = "\ncoxswain_config_last_reload_successful{flag=\"x\"} 0\n";
    });
}

TEST(Doctor, WhatIsUnknownIsNotHealthy) {
    expect_findings("warning unchecked", [](auto& b) { b.report = base::unavailable("x"); });
    expect_findings("warning unchecked", [](auto& b) { b.status = base::unavailable("x"); });
    expect_findings("warning unchecked", [](auto& b) { b.hash = base::unavailable("x"); });
    expect_findings("warning unchecked", [](auto& b) { b.links = base::unimplemented("x"); });
    expect_findings("warning unchecked", [](auto& b) { b.report->certificates[0].error = "x"; });
}

TEST(Doctor, AnUnfinishedScanIsNoFault) {
    expect_findings("", [](auto& b) { b.hash = base::Error(base::Code::kDeadlineExceeded, "x"); });
    expect_findings("", [](auto& b) { b.hash->compacted = 6; });
    EXPECT_EQ(diagnose({}).findings.at(0).check, "quorum");
}

TEST(Doctor, RecoveryIsNoCureWhileEnoughHostsExist) {
    for (const std::string state : {kPortOpen, kPortClosed, "timeout"}) {
        Facts facts = healthy_facts();
        for (MemberFacts& m : facts.members) {
            m.quorum = base::unavailable("x");
            if (m.name != "a") m.metrics = base::unavailable("x");
            m.ports = TextByName{{m.client, m.name == "b" ? state : "timeout"}};
        }
        const std::string text = findings_text(diagnose(facts).findings);
        EXPECT_EQ(text.find("coxctl recover") != text.npos, state == "timeout") << text;
    }
}

TEST(Doctor, AStartComesAfterTheCuresThatItsQuorumNeeds) {
    Facts facts = healthy_facts();
    for (MemberFacts& m : facts.members) {
        m.quorum = base::unavailable("x");
        if (m.name != "c") m.metrics = base::unavailable("x");
        m.ports = TextByName{{m.client, m.name == "a" ? kPortClosed : "timeout"}};
        m.report->disk.free = 0;
    }
    std::string order;
    for (const Finding& f : diagnose(facts).findings)
        order += f.check + " " + f.subject + ";";
    EXPECT_EQ(order, "member b;disk c;quorum ;member a;");
}

TEST(Doctor, RecoveryStartsFromTheMostRecentSurvivor) {
    Facts facts = healthy_facts();
    facts.members.push_back({"d"});
    facts.members[2] = {"c"};
    facts.members[1].status->applied = 7;
    EXPECT_EQ(recovery_hazard(facts, "a"), "");
    EXPECT_TRUE(recovery_hazard(facts, "b").starts_with("a has more recent data"));
    EXPECT_TRUE(recovery_hazard(facts, "c").starts_with("most members are running"));
}

TEST(Doctor, ARestartCuresDeletedDataOnlyIfTheOthersHaveAQuorum) {
    Facts facts = healthy_facts();
    facts.members[0].report->disk.lacks_data = true;
    EXPECT_TRUE(diagnose(facts).findings.at(0).cure.starts_with("Run coxctl restart"));
    EXPECT_EQ(stop_hazard(member_states(facts), "a"), "");
    facts.members[1].node.is_learner = true;
    EXPECT_TRUE(diagnose(facts).findings.at(0).cure.starts_with("Do not stop it"));
    EXPECT_NE(stop_hazard(member_states(facts), "a"), "");
}

}  // namespace
}  // namespace tools
