#pragma once
// What pods are refused for, and the templates of pods that workloads have; in upstream's words
// and order. Pure.

#include <set>
#include <string>

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class Pod;
class PodTemplateSpec;
class Toleration;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// After defaults.
void check_pod(const api::core::Pod& pod, const Place& at);
// `at`: the template. `claimed`: volumes that each pod of it gets beside its own.
void check_template(const api::core::PodTemplateSpec& pod_template, const Place& at,
                    const std::set<std::string>& claimed = {});
void check_tolerations(const google::protobuf::RepeatedPtrField<api::core::Toleration>& tolerations,
                       const Place& at);

}  // namespace kinds
