// What the expressions of a MutatingAdmissionPolicy make of an object.

#include <gtest/gtest.h>

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "apiserver/admission/policy.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {
namespace {

namespace json = boost::json;

struct Case {
    const char* object;  // but for its type
    const char* expression;
    const char* wanted;  // the same, or the error
};

std::string run(const Case& c, const std::string& type) {
    api::admissionregistration::MutatingAdmissionPolicy policy;
    policy.mutable_metadata()->set_name("p");
    auto* mutation = policy.mutable_spec()->add_mutations();
    mutation->set_patchtype(type);
    if (type == "JSONPatch")
        mutation->mutable_jsonpatch()->set_expression(c.expression);
    else
        mutation->mutable_applyconfiguration()->set_expression(c.expression);
    const auto& resource = *api::find_kind("apps/v1", "Deployment");
    json::value object = json::parse(c.object);
    object.get_object()["apiVersion"] = "apps/v1";
    object.get_object()["kind"] = "Deployment";
    const json::value none, old = json::parse(R"({"spec":{"replicas":8}})");
    auto made = MutatingPolicy(policy).changed({object, old, none, none, none, {}},
                                               kinds::rules_of(resource).type(resource));
    if (!made) return made.error().message;
    made->get_object().erase("apiVersion");
    made->get_object().erase("kind");
    return api::json_text(*made);
}

constexpr const char* kPods =
    R"({"spec":{"template":{"spec":{"containers":[{"name":"a","image":"i"},{"name":"b"}]}}}})";

TEST(MutatingPolicy, AppliesWhatItsExpressionsMake) {
    const Case kCases[] = {
        {R"({"spec":{"replicas":2}})",
         "Object{spec: Object.spec{replicas: object.spec.replicas % 2 == 0 ? object.spec.replicas "
         "+ 1 : 1}}",
         R"({"spec":{"replicas":3}})"},
        {R"({"spec":{"replicas":2}})",
         "Object{spec: Object.spec{replicas: oldObject.spec.replicas}}",
         R"({"spec":{"replicas":8}})"},
        {R"({"metadata":{"labels":{"a":"1"}}})",
         "Object{metadata: Object.metadata{labels: {'b': '2'}, ?name: optional.none()}}",
         R"({"metadata":{"labels":{"a":"1","b":"2"}}})"},
        // Elements are told apart by their keys.
        {kPods,
         "Object{spec: Object.spec{template: Object.spec.template{spec: "
         "Object.spec.template.spec{containers: "
         "[Object.spec.template.spec.containers{name: 'b', image: 'j'}, "
         "Object.spec.template.spec.containers{name: 'c'}]}}}}",
         R"({"spec":{"template":{"spec":{"containers":[{"name":"a","image":"i"},{"name":"b","image":"j"},{"name":"c"}]}}}})"},
        {"{}", "Object{spec: Object.spec{selector: Object.spec.selector{matchLabels: {'l': 'v'}}}}",
         "error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or "
         "structs: .spec.selector"},
        {"{}", "Object{spec: Object.spec{size: 1}}",
         "error applying patch: failed to convert patch object to typed object: .spec.size: field "
         "not declared in schema"},
        {"{}", "Object{spec: Object.spec{replicas: object.spec.replicas}}",
         "expression 'Object{spec: Object.spec{replicas: object.spec.replicas}}' resulted in "
         "error: no such key: spec"}};
    for (const auto& c : kCases)
        EXPECT_EQ(run(c, "ApplyConfiguration"), c.wanted) << c.expression;
}

TEST(MutatingPolicy, PatchesAsItsExpressionsSay) {
    const Case kCases[] = {
        {R"({"spec":{"replicas":1}})",
         "[JSONPatch{op: 'test', path: '/spec/replicas', value: 1}, JSONPatch{op: 'replace', path: "
         "'/spec/replicas', value: 3},]",
         R"({"spec":{"replicas":3}})"},
        // A test that fails leaves all as it was, and refuses nothing.
        {R"({"spec":{"replicas":1}})",
         "[JSONPatch{op: 'replace', path: '/spec/replicas', value: 3}, JSONPatch{op: 'test', path: "
         "'/spec/replicas', value: 9}]",
         R"({"spec":{"replicas":1}})"},
        {R"({"metadata":{"labels":{}}})",
         "[JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('k8s.io/x~y'), "
         "value: 'true'}]",
         R"({"metadata":{"labels":{"k8s.io/x~y":"true"}}})"},
        {kPods,
         "[JSONPatch{op: 'add', path: '/spec/template/spec/containers/-', value: "
         "Object.spec.template.spec.containers{name: 'x'}}]",
         R"({"spec":{"template":{"spec":{"containers":[{"name":"a","image":"i"},{"name":"b"},{"name":"x"}]}}}})"},
        {R"({"metadata":{}})",
         "[JSONPatch{op: 'replace', path: '/metadata/labels', value: {'y': '2'}}]",
         R"({"metadata":{"labels":{"y":"2"}}})"},
        {R"({"metadata":{"labels":{}}})",
         "[JSONPatch{op: 'add', path: '/metadata/labels/op', value: JSONPatch{op: 'o'}.op}]",
         R"({"metadata":{"labels":{"op":"o"}}})"},
        {"{}", "object.metadata.name == 'x' ? [] : []",
         "expression 'object.metadata.name == 'x' ? [] : []' resulted in error: no such key: "
         "metadata"}};
    for (const auto& c : kCases)
        EXPECT_EQ(run(c, "JSONPatch"), c.wanted) << c.expression;
}

}  // namespace
}  // namespace apiserver
