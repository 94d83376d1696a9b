#include "api/schema/custom_resource.h"

#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/proto/custom.pb.h"

namespace {

using coxswain::api::CustomObject;

api::Ptr<api::apiextensions::CustomResourceDefinition> definition(const std::string& versions,
                                                                  bool established = true) {
    auto out = std::make_shared<api::apiextensions::CustomResourceDefinition>();
    const std::string json =
        R"({"metadata":{"name":"widgets.example.com","uid":"u"},"spec":{"group":"example.com",)"
        R"("scope":"Namespaced","versions":[)" +
        versions +
        R"(]},"status":{"acceptedNames":{"plural":"widgets","kind":"Widget","shortNames":["wd"]},)"
        R"("conditions":[{"type":"Established","status":")" +
        (established ? "True" : "False") + R"("}]}})";
    EXPECT_TRUE(api::from_json(json, out.get()));
    return out;
}

constexpr const char* kV1 =
    R"({"name":"v1","served":true,"storage":true,"subresources":{"status":{}}})";
constexpr const char* kV2 = R"({"name":"v2beta1","served":true})";

TEST(CustomObject, KeepsWhatItDoesNotKnow) {
    const std::string json =
        R"({"kind":"Widget","apiVersion":"example.com/v1","metadata":{"name":"a"},)"
        R"("spec":{"big":9007199254740993,"list":[1,{"b":"\u00e9"}]},"status":null})";
    CustomObject object;
    api::TypeMeta type;
    api::JsonProblems problems;
    ASSERT_TRUE(api::from_json(json, &object, &type, &problems));
    EXPECT_TRUE(problems.empty());
    EXPECT_EQ(type.kind, "Widget");
    EXPECT_EQ(object.metadata().name(), "a");
    EXPECT_EQ(api::to_json(object, type),
              R"({"kind":"Widget","apiVersion":"example.com/v1","metadata":{"name":"a"},)"
              R"("spec":{"big":9007199254740993,"list":[1,{"b":"\u00e9"}]},"status":null})");
    api::set_custom_fields(&object, {});
    EXPECT_EQ(api::to_json(object), R"({"metadata":{"name":"a"}})");
}

TEST(CustomResources, AreWhatADefinitionServes) {
    api::CustomResources table;
    table.set(definition(kV1, false));
    EXPECT_EQ(table.find("example.com", "v1", "widgets"), nullptr);
    table.set(definition(std::string(kV2) + "," + kV1));
    const auto* v1 = table.find("example.com", "v1", "widgets");
    ASSERT_NE(v1, nullptr);
    EXPECT_EQ(v1->kind, "Widget");
    EXPECT_EQ(v1->storage_key("n", "a"), "/registry/example.com/widgets/n/a");
    EXPECT_NE(v1->subresource("status"), nullptr);
    const auto* beta = table.find("example.com", "v2beta1", "widgets");
    ASSERT_NE(beta, nullptr);
    EXPECT_EQ(beta->storage_version, "example.com/v1");
    EXPECT_EQ(beta->subresource("status"), nullptr);
    EXPECT_EQ(table.all(), (std::vector{v1, beta}));
    EXPECT_EQ(table.preferred(), std::vector{v1});
    EXPECT_EQ(table.stored("widgets.example.com"), v1);
    // Who holds it may go on with it; the same again is the same.
    table.erase("widgets.example.com");
    EXPECT_EQ(table.find("example.com", "v1", "widgets"), nullptr);
    EXPECT_EQ(v1->kind, "Widget");
    table.set(definition(kV1));
    EXPECT_EQ(table.find("example.com", "v1", "widgets"), v1);
    EXPECT_EQ(table.find("example.com", "v2beta1", "widgets"), nullptr);
}

TEST(CustomResources, TablesShareEqualSchemasOnly) {
    const auto with_field = [](const std::string& name) {
        return definition(
            R"({"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":)"
            R"({"type":"object","properties":{")" +
            name + R"(":{"type":"string"}}}}})");
    };
    api::CustomResources one, equal, different;
    one.set(with_field("a"));
    equal.set(with_field("a"));
    different.set(with_field("b"));
    EXPECT_EQ(&one.all()[0]->custom->schema(), &equal.all()[0]->custom->schema());
    EXPECT_EQ(&one.all()[0]->custom->type(), &equal.all()[0]->custom->type());
    EXPECT_NE(&one.all()[0]->custom->schema(), &different.all()[0]->custom->schema());
}

TEST(CustomResources, OldVersionsSayWhatToUse) {
    api::CustomResources table;
    table.set(
        definition(std::string(kV1) + R"(,{"name":"v1beta1","served":true,"deprecated":true})"));
    EXPECT_EQ(table.find("example.com", "v1beta1", "widgets")->custom->deprecation(),
              "example.com/v1beta1 Widget is deprecated; use example.com/v1 Widget");
    EXPECT_EQ(table.find("example.com", "v1", "widgets")->custom->deprecation(), "");
}

TEST(CustomResources, BuiltInOnesAreNotTakenOver) {
    auto copy = api::copy(*definition(kV1));
    copy->mutable_spec()->set_group("apps");
    copy->mutable_status()->mutable_acceptednames()->set_plural("deployments");
    api::CustomResources table;
    table.set(copy);
    EXPECT_TRUE(table.all().empty());
}

TEST(CustomResources, VersionsArePreferredAsUpstreamOrdersThem) {
    std::vector<std::string> versions{"foo1",      "v1",       "v3beta1", "v10",
                                      "v11alpha2", "foo10",    "v2",      "v12alpha1",
                                      "v11beta2",  "v10beta3", "v0"};
    std::sort(versions.begin(), versions.end(), api::is_preferred_version);
    EXPECT_EQ(versions,
              (std::vector<std::string>{"v10", "v2", "v1", "v0", "v11beta2", "v10beta3", "v3beta1",
                                        "v12alpha1", "v11alpha2", "foo1", "foo10"}));
}

}  // namespace
