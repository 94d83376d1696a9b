#pragma once
// The controller of aggregated cluster roles: one with an aggregationRule holds the rules of the
// roles that its selectors choose, and no others.

#include <memory>
#include <vector>

#include "api/proto/rbac_v1.pb.h"
#include "api/client/controller.h"

namespace controllers {

using PolicyRules = google::protobuf::RepeatedPtrField<api::rbac::PolicyRule>;

// The union of the rules of all others of `roles` (in the order of their names) that a selector of
// `role` chooses: selector by selector, role by role, each equal rule once. InvalidArgument for a
// selector that is none.
base::Result<PolicyRules> aggregated_rules(const api::rbac::ClusterRole& role,
                                           const std::vector<api::ObjectPtr>& roles);

std::unique_ptr<api::Controller> make_cluster_role_aggregation(base::Loop& loop,
                                                               std::shared_ptr<api::Client> client,
                                                               api::Informers& informers);

}  // namespace controllers
