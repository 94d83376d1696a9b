// What a policy's status says of its expressions.

#include "api/kinds/policy_types.h"

#include <gtest/gtest.h>

namespace {

using api::admissionregistration::ValidatingAdmissionPolicy;

ValidatingAdmissionPolicy policy_for(std::initializer_list<const char*> resources) {
    ValidatingAdmissionPolicy out;
    auto* rule = out.mutable_spec()
                     ->mutable_matchconstraints()
                     ->add_resourcerules()
                     ->mutable_rulewithoperations()
                     ->mutable_rule();
    rule->add_apigroups("apps");
    rule->add_apiversions("v1");
    for (const char* resource : resources)
        rule->add_resources(resource);
    return out;
}

// "field: warning" for each.
std::string warnings_of(const ValidatingAdmissionPolicy& policy) {
    const auto checked = kinds::check_types(policy, api::find_resource);
    std::string out;
    for (const auto& w : checked.expressionwarnings())
        out += w.fieldref() + ": " + w.warning();
    return out;
}

TEST(PolicyTypes, FitTheKindsThatThePolicyIsFor) {
    const std::pair<const char*, const char*> kCases[] = {
        {"object.spec.replicas > 1", ""},
        {"object.replicas > 1",
         "apps/v1, Kind=Deployment: ERROR: <input>:1:7: undefined field 'replicas'\n"
         " | object.replicas > 1\n"
         " | ......^"},
        {"object.spec.replicas > '1'",
         "apps/v1, Kind=Deployment: ERROR: <input>:1:22: found no matching overload for '_>_' "
         "applied to '(int, string)'\n"
         " | object.spec.replicas > '1'\n"
         " | .....................^"},
        // Times, either numbers or texts, amounts, maps, what stands in others' place.
        {"object.metadata.creationTimestamp < timestamp('2024-01-01T00:00:00Z')", ""},
        {"object.spec.strategy.rollingUpdate.maxSurge == 1", ""},
        {"object.spec.template.spec.containers.all(c, c.resources.limits['cpu'].endsWith('m'))",
         ""},
        {"object.metadata.labels.exists(k, k == 'a') && object.kind == 'Deployment'", ""},
        {"variables.n > 1 && params.any.thing && request.operation == 'CREATE'", ""},
        {"variables.n == 'a'",
         "apps/v1, Kind=Deployment: ERROR: <input>:1:13: found no matching overload for '_==_' "
         "applied to '(int, string)'\n"
         " | variables.n == 'a'\n"
         " | ............^"}};
    for (const auto& [expression, wanted] : kCases) {
        auto policy = policy_for({"deployments"});
        auto* variable = policy.mutable_spec()->add_variables();
        variable->set_name("n");
        variable->set_expression("object.spec.replicas + 1");
        policy.mutable_spec()->add_validations()->set_expression(expression);
        EXPECT_EQ(
            warnings_of(policy),
            *wanted == '\0' ? "" : "spec.validations[0].expression: " + std::string(wanted) + "\n")
            << expression;
    }
}

TEST(PolicyTypes, AreToldOfEachKindAndField) {
    auto policy = policy_for({"deployments", "daemonsets", "deployments/scale", "*"});
    auto* validation = policy.mutable_spec()->add_validations();
    validation->set_expression("true");
    validation->set_messageexpression("string(object.spec.replicas)");
    EXPECT_EQ(warnings_of(policy),
              "spec.validations[0].messageExpression: apps/v1, Kind=DaemonSet: ERROR: "
              "<input>:1:19: undefined field 'replicas'\n"
              " | string(object.spec.replicas)\n"
              " | ..................^\n");
}

}  // namespace
