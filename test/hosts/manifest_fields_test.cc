#include "hosts/objects/manifest_fields.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>

#include "api/codec/yaml.h"

namespace tools {
namespace {

boost::json::value yaml(const std::string& text) {
    return api::parse_yaml(text).value();
}

TEST(ManifestFields, AnAggregatedRoleKeepsItsRules) {
    const std::string role =
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {}, rules: []";
    EXPECT_TRUE(fields_to_apply(yaml(role + "}"), nullptr, "").as_object().contains("rules"));
    EXPECT_FALSE(fields_to_apply(yaml(role + ", aggregationRule: {}}"), nullptr, "")
                     .as_object()
                     .contains("rules"));
}

TEST(ManifestFields, AControllerKeepsAFieldUntilTheManifestIsEdited) {
    const auto manifest = yaml("{kind: A, metadata: {}, hooks: [{name: a, ca: x, url: u}]}");
    const auto hook_after = [&](const std::string& manager, const boost::json::value& next) {
        boost::json::value live = fields_to_apply(manifest, nullptr, "");
        live.at("hooks").at(0).at("ca") = "injected";
        live.at("metadata").as_object()["managedFields"] =
            yaml("[{manager: " + manager +
                 R"(, fieldsV1: {"f:hooks": {'k:{"name":"a"}': {"f:name": {}, "f:ca": {}}}}}])");
        return fields_to_apply(next, live, "").at("hooks").at(0);
    };
    EXPECT_EQ(hook_after("injector", manifest), yaml("{name: a, url: u}"));
    EXPECT_EQ(hook_after("kubectl-edit", manifest), yaml("{name: a, ca: x, url: u}"));
    EXPECT_EQ(hook_after("injector", yaml("{kind: A, metadata: {}, hooks: [{name: a, ca: z}]}")),
              yaml("{name: a, ca: z}"));
}

TEST(ManifestFields, OnlyASecretsDigestDependsOnTheKey) {
    for (const std::string kind : {"Secret", "ConfigMap"}) {
        const auto manifest = yaml("{metadata: {}, kind: " + kind + "}");
        EXPECT_EQ(
            fields_to_apply(manifest, nullptr, "a") == fields_to_apply(manifest, nullptr, "b"),
            kind != "Secret");
    }
}

}  // namespace
}  // namespace tools
