#include <gtest/gtest.h>

#include "test/schema/structural/support.h"

namespace {

constexpr std::string_view kSchema = R"(
type: object
required: [spec]
properties:
  spec:
    type: object
    required: [a, b]
    properties:
      a: {type: string, nullable: true, minLength: 1}
      b: {type: array, items: {type: string, enum: [x]}, description: letters}
      c: {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}
      d: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {e: {type: string}}}
      f: {type: object, x-kubernetes-embedded-resource: true, properties: {spec: {type: object}}}
)";

std::string at(const boost::json::object& schema, std::string_view pointer) {
    boost::system::error_code error;
    const boost::json::value root(schema);
    const auto* found = root.find_pointer({pointer.data(), pointer.size()}, error);
    return found == nullptr ? "" : api::json_text(*found);
}

TEST(OpenApi, V3SaysAll) {
    const auto props = structural_test::message<api::structural::Props>(kSchema);
    const auto out = api::structural::openapi_v3(&props, "#/m");
    EXPECT_EQ(at(out, "/properties/metadata"), R"({"$ref":"#/m"})");
    EXPECT_EQ(at(out, "/properties/kind/type"), R"("string")");
    EXPECT_EQ(at(out, "/properties/spec/required"), R"(["a","b"])");
    EXPECT_EQ(at(out, "/properties/spec/properties/a/nullable"), "true");
    EXPECT_EQ(at(out, "/properties/spec/properties/c/anyOf"),
              R"([{"type":"integer"},{"type":"string"}])");
    EXPECT_EQ(at(out, "/properties/spec/properties/f/properties/metadata"), R"({"$ref":"#/m"})");
    EXPECT_EQ(at(out, "/properties/spec/properties/f/required"), R"(["kind","apiVersion"])");
}

TEST(OpenApi, V2LeavesOutWhatItCannotSay) {
    const auto props = structural_test::message<api::structural::Props>(kSchema);
    const auto out = api::structural::openapi_v2(&props, "#/m");
    EXPECT_EQ(at(out, "/properties/spec/required"), R"(["b"])");
    EXPECT_EQ(at(out, "/properties/spec/properties/a"), R"({"minLength":1})");
    EXPECT_EQ(at(out, "/properties/spec/properties/c"), R"({"x-kubernetes-int-or-string":true})");
    EXPECT_EQ(at(out, "/properties/spec/properties/d"),
              R"({"x-kubernetes-preserve-unknown-fields":true})");
    EXPECT_EQ(at(out, "/properties/spec/properties/b/description"), "\"letters\"");
    const auto open = structural_test::message<api::structural::Props>(
        "{type: object, x-kubernetes-preserve-unknown-fields: true}");
    EXPECT_EQ(api::json_text(api::structural::openapi_v2(&open, "#/m")), R"({"type":"object"})");
}

TEST(OpenApi, ASchemaThatIsNotStructuralAllowsAnyObject) {
    const auto untyped = structural_test::message<api::structural::Props>("{properties: {a: {}}}");
    EXPECT_EQ(api::json_text(api::structural::openapi_v3(&untyped, "#/m")), R"({"type":"object"})");
    EXPECT_EQ(api::json_text(api::structural::openapi_v2(nullptr, "#/m")), R"({"type":"object"})");
}

}  // namespace
