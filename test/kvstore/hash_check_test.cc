#include "kvstore/node/hash_check.h"

#include <gtest/gtest.h>

namespace kvstore {
namespace {

// Members 1 to `voters` vote, and the next one is a learner. `reported` has a letter for the digest
// of each member in turn, or '-' for no report. This member's digest is 'a'. A capital
// letter is the report of a copy.
Agreement compare_letters(std::uint64_t voters, std::string_view reported) {
    raft::Config config;
    for (std::uint64_t id = 1; id <= voters + 1; ++id)
        config.peers.push_back({raft::NodeId(id), id > voters});
    const auto digest = [](char letter) {
        return Digest{7, static_cast<std::uint32_t>(std::tolower(letter))};
    };
    std::map<raft::NodeId, Digest> reports;
    for (std::size_t i = 0; i < reported.size(); ++i)
        if (reported[i] != '-') reports[raft::NodeId(i + 1)] = digest(reported[i]);
    std::set<raft::NodeId> copies;
    for (std::size_t i = 0; i < reported.size(); ++i)
        if (std::isupper(reported[i]) != 0) copies.insert(raft::NodeId(i + 1));
    return compare_digests(digest('a'), reports, copies, config);
}

TEST(HashCheck, OnlyAQuorumOfVotersOutvotesAMember) {
    EXPECT_EQ(compare_letters(3, "a--"), Agreement::kUnknown);
    EXPECT_EQ(compare_letters(3, "a--b"), Agreement::kUnknown);
    EXPECT_EQ(compare_letters(3, "aa-"), Agreement::kAgreed);
    EXPECT_EQ(compare_letters(3, "baa"), Agreement::kAgreed);
    EXPECT_EQ(compare_letters(3, "ab-"), Agreement::kDisputed);
    EXPECT_EQ(compare_letters(3, "ab-b"), Agreement::kDisputed);
    EXPECT_EQ(compare_letters(3, "abc"), Agreement::kDisputed);
    EXPECT_EQ(compare_letters(2, "ab"), Agreement::kDisputed);
    EXPECT_EQ(compare_letters(5, "abb--"), Agreement::kDisputed);
    EXPECT_EQ(compare_letters(3, "-bb"), Agreement::kOutvoted);
    EXPECT_EQ(compare_letters(1, "ba"), Agreement::kOutvoted);
}

TEST(HashCheck, ACopyIsNoWitness) {
    EXPECT_EQ(compare_letters(3, "abB"), Agreement::kDisputed);
    EXPECT_EQ(compare_letters(3, "aAb"), Agreement::kDisputed);
    EXPECT_EQ(compare_letters(3, "aA-"), Agreement::kUnknown);
    EXPECT_EQ(compare_letters(3, "aAA"), Agreement::kAgreed);
    EXPECT_EQ(compare_letters(3, "Abb"), Agreement::kOutvoted);
    EXPECT_EQ(compare_letters(5, "abbbB"), Agreement::kOutvoted);
}

}  // namespace
}  // namespace kvstore
