#include "apiserver/registry/field_managers.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

#include "api/codec/json.h"
#include "api/status.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

// Of what was made, `manager operation subresource fields` a line each.
std::string owners(const base::Result<api::ObjectPtr>& object) {
    std::string out;
    if (!object) return api::to_status(object.error()).message();
    for (const auto& e : api::meta_of(**object).managedfields())
        out += fmt::format("{} {} {} {}\n", e.manager(), e.operation(), e.subresource(),
                           e.fieldsv1().raw());
    return out;
}

class OwnersTest : public RegistryTest {
  protected:
    static WriteContext by(std::string manager) {
        WriteContext out;
        out.manager = std::move(manager);
        return out;
    }
    base::Result<api::ObjectPtr> create_by(std::string manager, std::string_view kind,
                                           std::string_view json) {
        return run(registry_.create(*api::find_kind("v1", kind), "n", parse("v1", kind, json),
                                    by(std::move(manager))));
    }
    void make_by(std::string manager, std::string_view kind, std::string_view json) {
        EXPECT_TRUE(create_by(std::move(manager), kind, json));
    }
    base::Result<api::ObjectPtr> replace_by(std::string manager, std::string_view kind,
                                            std::string name, std::string_view json,
                                            std::string subresource = "") {
        std::shared_ptr<api::Message> wanted = parse("v1", kind, json);
        return run(registry_.update(
            *api::find_kind("v1", kind), "n", std::move(name), std::move(subresource),
            [wanted](const api::Message&) { return api::clone(*wanted); }, by(std::move(manager))));
    }
    base::Result<api::ObjectPtr> apply_by(std::string manager, std::string_view kind,
                                          std::string name, std::string_view json,
                                          bool force = false) {
        const auto* resource = api::find_kind("v1", kind);
        const Configuration configuration{boost::json::parse(json), std::move(manager), force};
        WriteContext context = by(configuration.manager);
        context.applied = true;
        return run(registry_.update(
            *resource, "n", std::move(name), "",
            [=](const api::Message& live) {
                return apply_configuration(*resource, "", &live, configuration);
            },
            std::move(context)));
    }
};

TEST_F(OwnersTest, WhoMakesAnObjectOwnsWhatHeSaysAndItsDefaults) {
    EXPECT_EQ(owners(create_by(
                  "me", "Service",
                  R"({"metadata":{"name":"s"},"spec":{"ports":[{"port":80}]},"status":{}})")),
              R"(me Update  {"f:spec":{"f:internalTrafficPolicy":{},"f:ports":{".":{},)"
              R"("k:{\"port\":80,\"protocol\":\"TCP\"}":{".":{},"f:port":{},"f:protocol":{},)"
              R"("f:targetPort":{}}},"f:sessionAffinity":{},"f:type":{}}})"
              "\n");
}

TEST_F(OwnersTest, WhoChangesAFieldTakesIt) {
    make_by("a", "ConfigMap", R"({"metadata":{"name":"c"},"data":{"x":"1","y":"1"}})");
    EXPECT_EQ(owners(replace_by("b", "ConfigMap", "c", R"({"data":{"x":"1","y":"2","z":"1"}})")),
              R"(a Update  {"f:data":{".":{},"f:x":{}}})"
              "\n"
              R"(b Update  {"f:data":{"f:y":{},"f:z":{}}})"
              "\n");
    // What he owns already stays his, and what goes is nobody's.
    EXPECT_EQ(owners(replace_by("b", "ConfigMap", "c", R"({"data":{"y":"3","z":"1"}})")),
              R"(a Update  {"f:data":{}})"
              "\n"
              R"(b Update  {"f:data":{"f:y":{},"f:z":{}}})"
              "\n");
}

TEST_F(OwnersTest, AStatusHasItsOwnOwners) {
    make_by("a", "Node", R"({"metadata":{"name":"m"},"spec":{"podCIDR":"10.0.0.0/24"}})");
    const auto status = [&](const char* time) {
        return owners(replace_by("kubelet", "Node", "m",
                                 R"({"status":{"conditions":[{"type":"Ready","status":"True",)"
                                 R"("lastHeartbeatTime":")" +
                                     std::string(time) + R"("}]}})",
                                 "status"));
    };
    const std::string wanted =
        R"(a Update  {"f:spec":{"f:podCIDR":{},"f:podCIDRs":{".":{},"v:\"10.0.0.0/24\"":{}}}})"
        "\n"
        R"(kubelet Update status {"f:status":{"f:conditions":{".":{},"k:{\"type\":\"Ready\"}":)"
        R"({".":{},"f:lastHeartbeatTime":{},"f:lastTransitionTime":{},"f:status":{},"f:type":{}}}}})"
        "\n";
    EXPECT_EQ(status("2026-01-01T00:00:00Z"), wanted);
    EXPECT_EQ(status("2026-01-01T00:00:10Z"), wanted);
}

TEST_F(OwnersTest, ClientsThatKnowNothingOfOwnersLoseNone) {
    const auto made = create_by("a", "ConfigMap", R"({"metadata":{"name":"c"},"data":{"x":"1"}})");
    const std::string before = owners(made);
    EXPECT_EQ(owners(replace_by("b", "ConfigMap", "c", R"({"data":{"x":"1"}})")), before);
    EXPECT_EQ(owners(replace_by("b", "ConfigMap", "c", api::to_json(**made))), before);
    // Neither is a change.
    EXPECT_EQ(api::meta_of(**replace_by("b", "ConfigMap", "c", R"({"data":{"x":"1"}})"))
                  .resourceversion(),
              api::meta_of(**made).resourceversion());
}

TEST_F(OwnersTest, AResetEndsUntilTheNextApply) {
    make_by("a", "ConfigMap", R"({"metadata":{"name":"c"},"data":{"x":"1"}})");
    EXPECT_EQ(owners(replace_by("b", "ConfigMap", "c",
                                R"({"metadata":{"managedFields":[{}]},"data":{"x":"2"}})")),
              "");
    EXPECT_EQ(owners(replace_by("b", "ConfigMap", "c", R"({"data":{"x":"3"}})")), "");
    const auto applied = owners(apply_by(
        "me", "ConfigMap", "c",
        R"({"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c"},"data":{"y":"1"}})"));
    EXPECT_EQ(applied, R"(me Apply  {"f:data":{"f:y":{}}})"
                       "\n"
                       R"(before-first-apply Update  {"f:data":{".":{},"f:x":{}}})"
                       "\n");
}

TEST_F(OwnersTest, ToApplyTheSameAgainIsNoChange) {
    make_by("a", "Service", R"({"metadata":{"name":"s"},"spec":{"ports":[{"port":80}]}})");
    const char* config =
        R"({"apiVersion":"v1","kind":"Service","metadata":{"name":"s","labels":{"x":"y"}},)"
        R"("spec":{"ports":[{"port":80,"targetPort":81}]}})";
    EXPECT_HAS(told(apply_by("me", "Service", "s", config)), "conflict with \"a\" using v1");
    const auto first = apply_by("me", "Service", "s", config, true);
    EXPECT_HAS(told(first), R"("targetPort":81)");
    EXPECT_EQ(told(apply_by("me", "Service", "s", config)), told(first));
}

TEST_F(OwnersTest, AnApplierNamesTheVersionThatHeMeans) {
    make_by("a", "ConfigMap", R"({"metadata":{"name":"c"}})");
    const auto config = [](const char* metadata) {
        return std::string(R"({"apiVersion":"v1","kind":"ConfigMap","metadata":{)") + metadata +
               R"(},"data":{"x":"1"}})";
    };
    EXPECT_HAS(told(apply_by("b", "ConfigMap", "c", config(R"("resourceVersion":"1")"))),
               "the object has been modified");
    EXPECT_HAS(told(apply_by("b", "ConfigMap", "c", config(R"("managedFields":[])"))),
               "metadata.managedFields must be nil");
    EXPECT_HAS(told(apply_by("b", "ConfigMap", "c", R"({"apiVersion":"v1","kind":"Secret"})")),
               "invalid object type: /v1, Kind=Secret");
}

// Who wrote it in one version owns it in all.
TEST_F(OwnersTest, OwnersOfOneVersionAreThoseOfTheOther) {
    const auto& v1 = *api::find_kind("autoscaling/v1", "HorizontalPodAutoscaler");
    const auto& v2 = *api::find_kind("autoscaling/v2", "HorizontalPodAutoscaler");
    const char* spec =
        R"({"metadata":{"name":"h"},"spec":{"maxReplicas":3,"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"d"}}})";
    EXPECT_HAS(owners(run(registry_.create(
                   v1, "n", parse("autoscaling/v1", "HorizontalPodAutoscaler", spec), by("old")))),
               R"(old Update  {"f:spec":{"f:maxReplicas":{})");
    const Configuration configuration{
        boost::json::parse(R"({"apiVersion":"autoscaling/v2","kind":"HorizontalPodAutoscaler",)"
                           R"("metadata":{"name":"h"},"spec":{"maxReplicas":4}})"),
        "new", false};
    WriteContext context = by("new");
    context.applied = true;
    const auto apply = [&](const api::Message& live) {
        return apply_configuration(v2, "", &live, configuration);
    };
    EXPECT_EQ(told(run(registry_.update(v2, "n", "h", "", apply, context))),
              "Apply failed with 1 conflict: conflict with \"old\" using autoscaling/v1: "
              ".spec.maxReplicas");
}

}  // namespace
}  // namespace apiserver
