// The Pod Security Standards: test/data/pod_security.txt.

#include "api/kinds/core/pod_security.h"

#include <gtest/gtest.h>

#include <fstream>

#include "api/codec/json.h"
#include "api/proto/core_v1_pod.pb.h"
#include "test/support/source_root.h"

namespace kinds {
namespace {

TEST(PodSecurity, PodsAreJudgedAsUpstreamDoes) {
    std::ifstream in(source_root() + "/test/data/pod_security.txt");
    int count = 0;
    for (std::string line; std::getline(in, line);) {
        if (line.empty() || line[0] == '#') continue;
        SCOPED_TRACE(line);
        const auto version = line.find(' ') + 1;
        const auto body = line.find(' ', version) + 1;
        const auto end = line.find(" => ");
        const auto level = parse_security_level(line.substr(0, version - 1));
        const auto minor = parse_security_version(line.substr(version, body - version - 1));
        ASSERT_TRUE(level && minor);
        api::core::Pod pod;
        ASSERT_TRUE(api::from_json(line.substr(body, end - body), &pod));
        const auto told = in_words(
            security_violations({*level, *minor}, pod.metadata().annotations(), pod.spec()));
        EXPECT_EQ(told.empty() ? "-" : told, line.substr(end + 4));
        ++count;
    }
    EXPECT_GT(count, 0);
}

TEST(PodSecurity, VersionsAreReadAsUpstreamDoes) {
    for (const char* wrong : {"", "v1.", "1.37", "v2.1", "v1.01", "v1.3x", "v1.-1", "Latest"})
        EXPECT_FALSE(parse_security_version(wrong)) << wrong;
    EXPECT_EQ(SecurityStandard().to_string(), "privileged:latest");
    EXPECT_EQ((SecurityStandard{SecurityStandard::Level::kBaseline, 7}).to_string(),
              "baseline:v1.7");
}

}  // namespace
}  // namespace kinds
