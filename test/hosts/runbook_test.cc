// The runbook's pages for each shape of a cluster. test/integration/runbook_test.py follows them.

#include "hosts/operations/runbook.h"

#include <gmock/gmock.h>

#include <algorithm>

namespace tools {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

// Each letter is a voter, and a capital is an arbiter. The first one prints the runbook.
RunbookFacts cluster_of(std::string_view voters) {
    RunbookFacts facts{.host = std::string(voters.substr(0, 1)), .directory = "/etc/coxswain"};
    for (const char letter : voters)
        facts.voters.push_back(
            {.name = {letter}, .url = "https://host", .is_arbiter = letter < 'a'});
    return facts;
}

RunbookPage page_of(const RunbookFacts& facts, const std::string& name) {
    for (const RunbookPage& page : runbook(facts))
        if (page.name == name || std::ranges::count(page.aliases, name) > 0) return page;
    ADD_FAILURE() << "there is no page " << name;
    return {};
}

std::vector<std::string> steps_of(const RunbookFacts& facts, const std::string& name) {
    std::vector<std::string> out;
    for (const RunbookStep& step : page_of(facts, name).steps)
        out.push_back(step.where + ": " + step.command);
    return out;
}

std::string whole_runbook(const RunbookFacts& facts) {
    std::string out;
    for (const RunbookPage& page : runbook(facts))
        out += to_text(page);
    return out;
}

TEST(Runbook, ANodeIsReplacedFromAnotherOne) {
    EXPECT_THAT(
        steps_of(cluster_of("abc"), "lost-a"),
        ElementsAre("b: coxctl token create --replace a", "a new host: ", "b: coxctl doctor"));
    EXPECT_THAT(page_of(cluster_of("abc"), "lost-a").after, HasSubstr("another failure ends"));
    EXPECT_THAT(page_of(cluster_of("abcde"), "lost-a").after, HasSubstr("1 more of the voters"));
}

TEST(Runbook, TheLossOfOneOfTwoVotersIsARecovery) {
    const RunbookFacts facts = cluster_of("ab");
    EXPECT_EQ(steps_of(facts, "lost-a").front(), "b: coxctl recover --control-plane-nodes 2");
    EXPECT_EQ(steps_of(facts, "lost-b").front(), "a: coxctl recover --control-plane-nodes 2");
    EXPECT_THAT(whole_runbook(facts), Not(HasSubstr("API stays available")));
    EXPECT_THAT(page_of(facts, "lost-b").after, HasSubstr("coxctl token create --arbiter"));
    for (const char* voters : {"a", "abc", "abcde"})
        EXPECT_THAT(whole_runbook(cluster_of(voters)), Not(HasSubstr("arbiter"))) << voters;
    EXPECT_THAT(whole_runbook(cluster_of("abC")), Not(HasSubstr("Two voters")));
}

TEST(Runbook, TheLossOfTheOnlyVoterLeadsToAStandbyOrASnapshot) {
    RunbookFacts facts = cluster_of("a");
    EXPECT_EQ(page_of(facts, "lost-a").name, "lost-all");
    facts.standbys = {{.name = "s"}};
    EXPECT_EQ(page_of(facts, "lost-a").name, "promote-s");
    EXPECT_EQ(page_of(facts, "lost-quorum").name, "promote-s");
}

TEST(Runbook, ALostQuorumHasTheSamePageOnEveryNode) {
    RunbookFacts facts = cluster_of("abcde");
    const std::string first = to_text(page_of(facts, "lost-quorum"));
    EXPECT_THAT(first, HasSubstr("needs 3 of the voters a, b, c, d, e."));
    EXPECT_THAT(first, HasSubstr("each of 4 other hosts"));
    facts.host = "e";
    EXPECT_EQ(to_text(page_of(facts, "lost-quorum")), first);
}

TEST(Runbook, AnArbiterIsReplacedByAnArbiter) {
    RunbookFacts facts = cluster_of("Abc");
    facts.balancer = "https://api:6443";
    EXPECT_THAT(steps_of(facts, "lost-A"),
                ElementsAre("b: coxctl token create --arbiter --replace A",
                            "a new host: ", "b: coxctl doctor"));
    EXPECT_THAT(steps_of(facts, "lost-all"),
                Contains("the restored node: coxctl token create --arbiter"));
}

TEST(Runbook, AnArbiterRunsNoCommandThatNeedsTheApi) {
    RunbookFacts facts = cluster_of("Abc");
    facts.standbys = {{.name = "s"}};
    EXPECT_EQ(steps_of(facts, "lost-b").front(), "c: coxctl token create --replace b");
    EXPECT_THAT(whole_runbook(facts), Not(HasSubstr("On A")));
}

TEST(Runbook, ARecoveryTurnsAnArbiterIntoAControlPlaneNode) {
    EXPECT_THAT(page_of(cluster_of("abC"), "lost-quorum").steps.front().text,
                HasSubstr("turns it into a full control-plane node"));
    EXPECT_EQ(steps_of(cluster_of("aB"), "lost-a").front(),
              "B: coxctl recover --control-plane-nodes 1");
    EXPECT_EQ(steps_of(cluster_of("aBC"), "lost-a").front(),
              "B: coxctl recover --force --control-plane-nodes 1");
}

TEST(Runbook, SeparateLoadBalancersAreUpdatedBeforeAndAfterTheJoins) {
    RunbookFacts facts = cluster_of("abc");
    EXPECT_THAT(whole_runbook(facts), Not(HasSubstr("haproxy")));
    facts.balancer = "https://api:6443";
    const std::string update = "the surviving node: coxctl haproxy-config --from haproxy.cfg";
    EXPECT_THAT(
        steps_of(facts, "lost-quorum"),
        ElementsAre("the surviving node: coxctl recover --control-plane-nodes 3", update,
                    "each other old host that is running: coxctl leave --force",
                    "each of 2 other hosts: ", update, "the surviving node: coxctl doctor"));
}

TEST(Runbook, ANodeThatRanPodsReturnsWithItsWorker) {
    RunbookFacts facts = cluster_of("abC");
    EXPECT_THAT(to_text(page_of(facts, "lost-b")), Not(HasSubstr("`--worker`")));
    facts.voters[1].is_worker = true;
    for (const char* name : {"lost-b", "lost-quorum", "lost-all"})
        EXPECT_THAT(to_text(page_of(facts, name)), HasSubstr("for b has `--worker`")) << name;
    const auto restore = testing::EndsWith("KEY --control-plane-nodes 2 --worker");
    EXPECT_THAT(steps_of(facts, "lost-all"), Not(Contains(restore)));
    facts.voters[0].is_worker = true;
    EXPECT_THAT(steps_of(facts, "lost-all"), Contains(restore));
}

TEST(Runbook, ARestoreNamesTheBucketButNoCredential) {
    RunbookFacts facts = cluster_of("a");
    facts.api_port = 443;
    facts.s3 = {.url = "s3://backups/my cluster",
                .endpoint = "https://s3.example.com",
                .region = "eu-west-1",
                .ca_file = "/etc/coxswain/spec-files/1/ca",
                .proxy = {.url = "http://user:hunter2@proxy"}};
    const std::string flags =
        " --snapshot-s3-endpoint https://s3.example.com --snapshot-s3-region eu-west-1 "
        "--snapshot-s3-credentials-file CREDENTIALS --snapshot-s3-ca-file CA_FILE";
    const auto steps = steps_of(facts, "lost-all");
    EXPECT_EQ(steps.at(1), "a new host: coxctl snapshot list 's3://backups/my cluster'" + flags);
    EXPECT_EQ(steps.at(2),
              "a new host: coxctl restore SNAPSHOT --cluster-key KEY --control-plane-nodes 1 "
              "--api-port 443" +
                  flags);
    facts.s3.endpoint = "https://user:hunter2@s3.example.com";
    EXPECT_THAT(whole_runbook(facts), Not(HasSubstr("hunter2")));
}

}  // namespace
}  // namespace tools
