// The faults that test/integration/doctor_test.py cannot inject on one machine.

#include "hosts/doctor/doctor.h"

#include <gmock/gmock.h>

#include "hosts/node/last_exit.h"
#include "hosts/node/member_warning.h"
#include "hosts/system/network_probes.h"

namespace tools {
namespace {

Facts healthy_facts() {
    Facts facts{.has_ready_api = true};
    for (const std::string name : {"a", "b", "c"}) {
        MemberFacts m{name, {name, "url"}, name + ":2380", name + ":2379", name + ":6443"};
        m.process = base::ProcessStatus{.release = "1", .member = base::MemberRepair()};
        m.quorum = m.ready = "ok";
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
        out += (f.is_error ? "error " : "warning ") + std::string(f.name());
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
    expect_findings("warning version", [](auto& b) { b.process->release = "2"; });
    expect_findings("error repair", [](auto& b) { b.process->member->lacks_log = true; });
    expect_findings("warning memory", [](auto& b) {
        b.process->conditions = {base::Condition::of(base::ConditionType::kMemory)};
    });
    expect_findings("warning reload", [](auto& b) {
        b.process->conditions = {base::Condition::of(base::ConditionType::kReload, "--x")};
    });
    expect_findings("error upload", [](auto& b) { b.backup = BackupReport{.upload_error = "x"}; });
    expect_findings("error upload", [](auto& b) {
        b.backup = BackupReport{.upload_error = "x"};
        b.process->conditions = {base::Condition::of(base::ConditionType::kUpload)};
    });
}

TEST(Doctor, PrintsAConditionOfALaterRelease) {
    Facts facts = healthy_facts();
    facts.members[1].process = api::parse_status_json(R"({
        "release": "1", "member": {"lacksLog": false, "lacksDatabase": false}, "new": 1,
        "conditions": [{"type": "tape", "problem": "cannot rewind", "cure": "Use a pencil.",
                        "isError": true, "since": 60, "subject": "A", "error": "jammed"}]})");
    const auto findings = diagnose(facts).findings;
    EXPECT_EQ(findings_text(findings),
              "ERROR   b cannot rewind (A) since 1970-01-01T00:01:00Z: jammed.\n"
              "        Use a pencil.\n");
    EXPECT_EQ(findings.at(0).subject, "b tape A");
    EXPECT_TRUE(findings.at(0).reaches(Gate::kClosed));
    EXPECT_FALSE(api::parse_status_json("{}"));
}

TEST(Doctor, TheVerdictNamesWhatWasSkipped) {
    Facts facts = healthy_facts();
    EXPECT_TRUE(diagnose(facts).skipped.empty());
    facts.has_ready_api = false;
    facts.members[1].process = base::unavailable("x");
    const auto skipped = diagnose(facts).skipped;
    ASSERT_EQ(skipped.size(), 2U);
    EXPECT_TRUE(skipped[0].starts_with("the API"));
    EXPECT_TRUE(skipped[1].ends_with("conditions of b"));
}

TEST(Doctor, TheTypeOfAFindingDecidesAboutTheGate) {
    const auto first_of = [](void (*fault)(Facts&)) {
        Facts facts = healthy_facts();
        fault(facts);
        return diagnose(facts).findings.at(0);
    };
    const Finding role = first_of([](Facts& f) { f.scheduler = base::unavailable("x"); });
    EXPECT_TRUE(role.reaches(Gate::kClosed));
    EXPECT_FALSE(role.reaches(Gate::kClosedForRollback));
    EXPECT_FALSE(
        first_of([](Facts& f) { f.kubelets = base::unavailable("x"); }).reaches(Gate::kClosed));
    EXPECT_TRUE(first_of([](Facts& f) { f.on_etcd = true; }).reaches(Gate::kForbidsRestarts));
    EXPECT_TRUE(first_of([](Facts& f) { f.live_cluster = "x"; }).reaches(Gate::kForbidsRestarts));
    const Finding isolated = first_of([](Facts& f) { f.members[1].status->leader = 0; });
    EXPECT_TRUE(isolated.reaches(Gate::kMemberDown));
    EXPECT_FALSE(isolated.reaches(Gate::kForbidsRestarts));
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
    EXPECT_EQ(diagnose({}).findings.at(0).check, Check::kQuorum);
}

TEST(Doctor, RecoveryIsNoCureWhileEnoughHostsExist) {
    for (const std::string state : {kPortOpen, kPortClosed, "timeout"}) {
        Facts facts = healthy_facts();
        for (MemberFacts& m : facts.members) {
            m.quorum = base::unavailable("x");
            if (m.name != "a") m.process = base::unavailable("x");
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
        if (m.name != "c") m.process = base::unavailable("x");
        m.ports = TextByName{{m.client, m.name == "a" ? kPortClosed : "timeout"}};
        m.report->disk.free = 0;
    }
    std::string order;
    for (const Finding& f : diagnose(facts).findings)
        order += std::string(f.name()) + " " + f.subject + ";";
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

// The report has `evidence`, and names none of the usual suspects unless that does.
void expect_evidence(const Facts& facts, const std::string& evidence) {
    const std::string report = findings_text(diagnose(facts).findings);
    EXPECT_THAT(report, testing::HasSubstr(evidence));
    for (const char* guess : {"firewall", "Allow", "MTU", "cut off", "descriptors", "recover"})
        EXPECT_TRUE(report.find(guess) == report.npos || evidence.find(guess) != evidence.npos)
            << report;
}

// b does not respond, and its ports are in these states.
Facts with_silent_member(const std::string& client, const std::string& others) {
    Facts facts = healthy_facts();
    MemberFacts& b = facts.members[1];
    b = {b.name, b.node, b.peer, b.client, b.api};
    b.process = base::unavailable("x");
    b.ports = TextByName{{b.client, client}, {b.peer, others}, {b.api, others}};
    return facts;
}

TEST(Doctor, ASilentMemberGetsOnlyTheCauseThatWasTested) {
    expect_evidence(with_silent_member(kPortClosed, kPortClosed), "Run coxctl start on b");
    expect_evidence(with_silent_member(kPortOpen, kPortOpen), "Run coxctl doctor on b");
    expect_evidence(with_silent_member(kPortSmallOnly, kPortOpen), "full MTU are lost");
    expect_evidence(with_silent_member(kPortTimedOut, kPortOpen), "Allow TCP to b:2379");
    Facts facts = with_silent_member(kPortTimedOut, kPortTimedOut);
    expect_evidence(facts, "Start the host b");
    facts.members[2].links = TextByName{{"b:2379", kPortOpen}};
    expect_evidence(facts, "c reaches it, but this host does not");
    facts.claims["10.0.0.2"] = {"02:00:00:00:00:01", "02:00:00:00:00:02"};
    expect_evidence(facts, "Several hosts respond to ARP for the address 10.0.0.2");
}

TEST(Doctor, NamesThatDoNotResolveAreNoLostHosts) {
    const std::string state = kPortUnresolved + std::string("b: DNS has not responded in time");
    Facts facts = with_silent_member(state, state);
    facts.members.pop_back();
    facts.members[0].quorum = base::unavailable("x");
    expect_evidence(facts, "Correct /etc/hosts or DNS on this host");
    facts.members.clear();
    facts.known_ports = TextByName{{"b:2379", state}};
    expect_evidence(facts, "Correct /etc/hosts or DNS on this host");
}

TEST(Doctor, ThisHostSaysWhyItsServerDoesNotRespond) {
    const DiskReport disk{.free = 1e10, .total = 1e12};
    for (const char* live_cluster : {"", "https://a:6443"}) {
        Facts facts = with_silent_member(kPortClosed, kPortClosed);
        facts.live_cluster = live_cluster;
        facts.own_server = OwnServer{.name = "b", .disk = disk, .fatal_error = "no space"};
        expect_evidence(facts, "its server has exited: no space");
        facts.own_server->disk.lacks_inodes = true;
        expect_evidence(facts, "no free inodes");
        facts.own_server->fatal_error = kNodeWasRemoved;
        expect_evidence(facts, "Run coxctl leave --force here");
        facts.own_server =
            OwnServer{.name = "b", .runs = true, .disk = disk, .trouble = "is stuck"};
        expect_evidence(facts, "its server is stuck");
    }
}

// The members see that at the kubelet's port of the worker w, and at another one.
Facts with_worker(const std::string& kubelet, const std::string& control) {
    Facts facts = healthy_facts();
    facts.kubelets = Kubelets{.ready = {"w"}, .ports = {{"w", {"w:10250", "w:10256"}}}};
    facts.kubelet_errors = TextByName{{"w", ""}};
    facts.members[0].kubelet_links = TextByName{{"w:10250", kubelet}, {"w:10256", control}};
    return facts;
}

TEST(Doctor, AKubeletsPortIsBlockedOnlyIfAnotherResponds) {
    EXPECT_TRUE(diagnose(with_worker(kPortOpen, kPortTimedOut)).findings.empty());
    expect_evidence(with_worker(kPortTimedOut, kPortOpen), "Allow TCP to w:10250");
    expect_evidence(with_worker(kPortTimedOut, kPortTimedOut), "Start the host w");
    expect_evidence(with_worker(kPortClosed, kPortOpen), "Run coxctl doctor on w");
}

TEST(Doctor, NoReadyNodeIsAnErrorThatStopsNoRollout) {
    Facts facts = with_worker(kPortClosed, kPortOpen);
    facts.kubelet_errors = TextByName();
    facts.kubelets->not_ready = std::exchange(facts.kubelets->ready, {});
    expect_evidence(facts, "its host responds, but refuses its port");
    const Finding down = diagnose(facts).findings.at(0);
    EXPECT_TRUE(down.is_error && !down.reaches(Gate::kClosed));
    facts.kubelets->ready = {"v"};
    EXPECT_FALSE(diagnose(facts).findings.at(0).is_error);
}

TEST(Doctor, TwoHoldersOfTheVipBlameVrrpOnlyIfBothAreMasters) {
    Facts facts = healthy_facts();
    facts.members[1].report->holds_vip = true;
    facts.members[0].health = facts.members[1].health = ProcessReport{.vrrp_state = "MASTER"};
    expect_evidence(facts, "Allow VRRP");
    facts.members[1].health->vrrp_state = "BACKUP";
    expect_evidence(facts, "keepalived on b is in the state BACKUP");
}

}  // namespace
}  // namespace tools
