// Updates of custom resources that skip the spec, against those that parse it, on seeded random
// patches.

#include <fmt/format.h>

#include "api/kinds/kind_rules.h"
#include "api/proto/custom.pb.h"
#include "api/schema/custom_resource.h"
#include "api/util.h"
#include "apiserver/operations/patch.h"
#include "base/virtual_time.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

constexpr std::string_view kPart = R"("type":"object","required":["size"],"properties":{
    "size":{"type":"integer","maximum":5},"mode":{"type":"string","default":"a<b"},
    "tags":{"type":"array","items":{"type":"string"},"x-kubernetes-list-type":"set"},
    "free":{"type":"object","x-kubernetes-preserve-unknown-fields":true}})";

constexpr auto kWidgetPatches = std::to_array<const char*>({
    R"({})",
    R"({"status":null})",
    R"({"status":{"size":1}})",
    R"({"status":{"size":2,"mode":null,"unknown":1}})",
    R"({"status":{"size":9}})",
    R"({"status":{"size":1,"tags":["a","a"]}})",
    R"({"status":{"size":3,"tags":["b"],"free":{"x":[1.0,"}"]}}})",
    R"({"metadata":{"labels":{"a":"b"}},"status":{"size":4}})",
    R"({"metadata":{"labels":null,"annotations":{"c":"d"}}})",
    R"({"metadata":{"labels":{"a":"-"}}})",
    R"({"note":"n"})",
    R"({"note":null})",
    R"({"kind":"Other"})",
    R"({"spec":{"size":2}})",
    R"({"sp\u0065c":{"size":3,"mode":null}})",
});

// The fields of stored objects. Some are invalid, as they may be after a change of the CRD.
constexpr auto kStoredFields = std::to_array<const char*>({
    R"("spec":{"free":{"a":{"spec":"\"},"}},"mode":"m","size":1})",
    R"("spec":{"mode":"m","size":1},"status":{"mode":"m","size":1})",
    R"("spec":{"mode":"m","size":9,"tags":["a","a"]})",
    R"("note":"o","spec":{"mode":"m","size":1})",
});

class SettledSpecs : public RegistryTest {
  protected:
    static auto definition_at(std::int64_t revision, std::string_view part, std::string_view rule) {
        auto definition = std::make_shared<api::apiextensions::CustomResourceDefinition>();
        EXPECT_TRUE(api::from_json(
            fmt::format(R"({{"metadata":{{"name":"widgets.example.com","resourceVersion":"{0}"}},
              "spec":{{"group":"example.com","scope":"Namespaced","names":{3},
                "versions":[{{"name":"v1","served":true,"storage":true,
                  "subresources":{{"status":{{}}}},
                  "schema":{{"openAPIV3Schema":{{"type":"object",{2}"properties":{{
                    "spec":{{{1}}},"status":{{{1}}},"note":{{"type":"string"}}}}}}}}}}]}},
              "status":{{"acceptedNames":{3},
                "conditions":[{{"type":"Established","status":"True"}}]}}}})",
                        revision, part, rule,
                        R"({"plural":"widgets","kind":"Widget","listKind":"WidgetList"})"),
            definition.get()));
        return definition;
    }

    // If the CRD is `newer` than an object, that has no settled spec.
    static const api::ResourceInfo& define(api::CustomResources* table, bool is_newer,
                                           std::string_view rule) {
        table->set(definition_at(is_newer ? 1'000'000 : 1, kPart, rule));
        return *table->find("example.com", "v1", "widgets");
    }

    void store_definition(std::int64_t generation) {
        const auto crd = definition_at(0, kPart, "");
        crd->mutable_metadata()->clear_resourceversion();
        crd->mutable_metadata()->set_generation(generation);
        const auto& crds = api::resource_of<api::apiextensions::CustomResourceDefinition>();
        store_.set(crds.storage_key("", "widgets.example.com"),
                   kinds::rules_of(crds).encode(crds, *crd));
    }

    void store(const char* fields) {
        store_.set(kKey, fmt::format(R"({{"kind":"Widget","apiVersion":"example.com/v1",)"
                                     R"("metadata":{{"name":"x","namespace":"n","uid":"u",)"
                                     R"("generation":1}},{}}})",
                                     fields));
    }

    // Returns whether the patch was applied to a stub.
    bool expect_same_as_whole(const api::ResourceInfo& settled, const api::ResourceInfo& plain) {
        const std::string body = kWidgetPatches.at(random_.below(kWidgetPatches.size()));
        const std::string subresource = random_.chance(1, 2) ? "status" : "";
        SCOPED_TRACE(store_.keys().at(kKey).value() + " " + subresource + " " + body);
        const auto patch = [&](const api::ResourceInfo& resource) {
            return patch_with(resource, api::PatchType::kMerge, body, nullptr);
        };
        const auto expected =
            run(registry_.update(plain, "n", "x", subresource, patch(plain), {.dry_run = true}));
        bool saw_stub = false;
        const auto observed = [&](const api::Message& current) {
            saw_stub =
                api::as<coxswain::api::CustomObject>(current).fields().starts_with(R"({"spec":{})");
            return patch(settled)(current);
        };
        const auto got =
            run(registry_.update(settled, "n", "x", subresource, observed,
                                 {.ignores_spec = ignores_spec(api::PatchType::kMerge, body)}));
        if (!got || !expected) {
            EXPECT_EQ(told(got), told(expected));
            return false;
        }
        const auto wanted = api::clone(**expected);
        api::mutable_meta(wanted.get())->set_resourceversion(api::meta_of(**got).resourceversion());
        EXPECT_EQ(told(got), api::to_json(*wanted));
        api::mutable_meta(wanted.get())->clear_resourceversion();
        EXPECT_EQ(store_.keys().at(kKey).value(), kinds::rules_of(plain).encode(plain, *wanted));
        return saw_stub;
    }

    static constexpr const char* kKey = "/registry/example.com/widgets/n/x";
    base::VirtualTime frozen_{1};
    base::Random random_{2};
};

TEST_F(SettledSpecs, GiveTheBytesAndErrorsOfWholeObjects) {
    store_definition(0);
    // A stub would pass this rule.
    for (const char* rule : {"", R"j("x-kubernetes-validations":[{"rule":
            "!has(self.status) || !has(self.spec.size) || self.status.size <= self.spec.size"}],)j"}) {
        api::CustomResources settled_table;
        api::CustomResources plain_table;
        const auto& settled = define(&settled_table, false, rule);
        const auto& plain = define(&plain_table, true, rule);
        int stubs = 0;
        for (int round = 0; round < 400 && !HasFailure(); ++round) {
            if (round % 8 == 0) store(kStoredFields.at(random_.below(kStoredFields.size())));
            stubs += expect_same_as_whole(settled, plain) ? 1 : 0;
        }
        EXPECT_GT(stubs, 40);
    }
}

// This server still has the CRD's previous revision.
TEST_F(SettledSpecs, AWriteThatOverlapsAChangeOfTheCrdStoresNothing) {
    api::CustomResources table;
    const auto& widgets = define(&table, false, "");
    store_definition(2);
    constexpr const char* kChanged = "the CRD changed during the request";

    auto widget = std::make_unique<coxswain::api::CustomObject>();
    widget->mutable_metadata()->set_name("x");
    widget->set_fields(R"({"spec":{"size":1}})");
    EXPECT_HAS(told(run(registry_.create(widgets, "n", std::move(widget), {}))), kChanged);
    EXPECT_FALSE(holds(kKey));

    store(kStoredFields[0]);
    const std::string before = store_.keys().at(kKey).value();
    for (const char* subresource : {"", "status"}) {
        const auto patch =
            patch_with(widgets, api::PatchType::kMerge,
                       R"({"metadata":{"labels":{"a":"b"}},"status":{"size":2}})", nullptr);
        EXPECT_HAS(told(run(registry_.update(widgets, "n", "x", subresource, patch, {}))),
                   kChanged);
    }
    EXPECT_FALSE(run(
        registry_.remove(widgets, "n", "x", {.options = {.propagation_policy = "Orphan"}}, {})));
    EXPECT_EQ(store_.keys().at(kKey).value(), before);
}

}  // namespace
}  // namespace apiserver
