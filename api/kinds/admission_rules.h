#pragma once
// What webhooks and policies say of the requests that they want to see. Pure.

#include <google/protobuf/repeated_ptr_field.h>

#include "api/v1.h"
#include "api/kinds/expressions.h"
#include "api/kinds/place.h"

namespace k8s::io::api::admissionregistration::v1 {
class MatchCondition;
class MatchResources;
class RuleWithOperations;
}  // namespace k8s::io::api::admissionregistration::v1

namespace kinds {

using MatchConditions =
    google::protobuf::RepeatedPtrField<api::admissionregistration::MatchCondition>;

void check_admission_rule(const api::admissionregistration::RuleWithOperations& rule,
                          const Place& at);
void check_match_resources(const api::admissionregistration::MatchResources& match,
                           const Place& at);
void check_match_conditions(const MatchConditions& conditions, const ExpressionVariables& variables,
                            const Place& at);

bool is_blank(std::string_view text);

}  // namespace kinds
