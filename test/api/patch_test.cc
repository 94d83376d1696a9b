#include "api/patch/patch.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "test/api/cases.h"

namespace {

namespace json = boost::json;

base::Result<json::value> apply(const std::string& kind, const json::value& document,
                                const json::value& patch) {
    if (kind == "json") return api::json_patch(document, patch);
    if (kind == "merge") return api::merge_patch(document, patch);
    const auto* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(
        "k8s.io.api." + kind);
    EXPECT_NE(type, nullptr) << kind;
    return api::strategic_merge_patch(document, patch, type);
}

std::size_t run_file(const std::string& name) {
    const auto cases = api_test::read_cases<3>("patch/" + name);
    for (const auto& [title, kind, lines] : cases) {
        SCOPED_TRACE(title);
        const auto& [document, patch, wanted] = lines;
        const auto result = apply(kind, json::parse(document), json::parse(patch));
        if (wanted.starts_with("! ")) {
            EXPECT_FALSE(result.has_value()) << "gave " << (result ? api::json_text(*result) : "");
            if (!result) {
                EXPECT_EQ(result.error().message.substr(0, wanted.size() - 2), wanted.substr(2));
                EXPECT_TRUE(api::http_status(result.error()) == 400 ||
                            api::http_status(result.error()) == 422);
            }
        } else {
            EXPECT_TRUE(result.has_value()) << result.error().message;
            // Keys have no order, elements have.
            if (!result) continue;
            EXPECT_EQ(*result, json::parse(wanted)) << api::json_text(*result);
        }
    }
    return cases.size();
}

TEST(JsonPatch, AFailedTestCanKeepTheDocument) {
    const auto document = json::parse(R"({"a":1})");
    const auto patched = [&](const char* patch) {
        return api::json_patch(document, json::parse(patch), api::OnFailedTest::kKeepDocument);
    };
    EXPECT_EQ(
        patched(R"([{"op":"remove","path":"/a"},{"op":"test","path":"/b","value":2}])").value(),
        document);
    EXPECT_FALSE(patched(R"([{"op":"remove","path":"/test failed"}])"));
}

TEST(Patch, JsonAndMerge) {
    EXPECT_GT(run_file("json_merge.txt"), 10U);
}
TEST(Patch, Strategic) {
    EXPECT_GT(run_file("strategic.txt"), 20U);
}

// As many pairs of equal lists as these have would outlast the test's limit.
TEST(Patch, LongListsAreNotComparedPairByPair) {
    constexpr int kMany = 400'000;
    json::array many;
    for (int i = 0; i < kMany; ++i)
        many.push_back(json::string("finalizer-" + std::to_string(i)));
    json::object meta{{"finalizers", many}};
    json::object pod{{"metadata", meta}};
    auto merged = api::strategic_merge_patch(pod, pod, api::core::Pod::descriptor());
    ASSERT_TRUE(merged.has_value());
    EXPECT_EQ(merged->at("metadata").at("finalizers").as_array().size(), std::size_t{kMany});
}

TEST(Patch, CopiesAreBounded) {
    json::value document = json::parse(R"({"a":["xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"]})");
    json::array operations;
    for (int i = 0; i < 40; ++i)
        operations.push_back(json::parse(R"({"op":"copy","from":"/a","path":"/a/-"})"));
    auto result = api::json_patch(document, operations);
    ASSERT_FALSE(result.has_value());
    EXPECT_EQ(api::http_status(result.error()), 413);
}

// Copies of what is moved, or inserting each into a long list, would outlast the test's limit.
TEST(Patch, ManyOperationsOnALongListEndSoon) {
    const json::value document = json::object{{"a", json::array(1'000'000, 0)}};
    json::array moves;
    for (int i = 0; i < 5000; ++i) {
        moves.push_back(json::parse(R"({"op":"move","from":"/a","path":"/b"})"));
        moves.push_back(json::parse(R"({"op":"move","from":"/b","path":"/a"})"));
    }
    const auto moved = api::json_patch(document, moves);
    ASSERT_TRUE(moved.has_value());
    EXPECT_EQ(*moved, document);
    for (const char* text :
         {R"({"op":"add","path":"/a/0","value":1})", R"({"op":"remove","path":"/a/0"})"}) {
        const auto result = api::json_patch(document, json::array(10'000, json::parse(text)));
        ASSERT_FALSE(result.has_value());
        EXPECT_EQ(api::http_status(result.error()), 413);
    }
}

TEST(Patch, NoOperationNestsBeyondTheDepthLimit) {
    const json::value nested = *api::parse_json(std::string(300, '[') + std::string(300, ']'));
    const json::value document = json::object{{"a", nested}, {"b", nested}};
    std::string innermost = "/b";
    for (int i = 1; i < 300; ++i)
        innermost += "/0";
    for (const char* op : {"add", "replace", "copy", "move"}) {
        json::object operation{{"op", op}, {"from", "/a"}, {"path", innermost}, {"value", nested}};
        const auto result = api::json_patch(document, json::array{operation});
        ASSERT_FALSE(result.has_value()) << op;
        EXPECT_EQ(api::http_status(result.error()), 400);
        operation["path"] = "/b/0";
        EXPECT_TRUE(api::json_patch(document, json::array{operation}).has_value()) << op;
    }
}

}  // namespace
