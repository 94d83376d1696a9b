#pragma once
// What writers of pods should know though they are right: fields that do nothing any more, names
// that hide each other. Pure.

#include "api/v1.h"
#include "api/kinds/kind_rules.h"

namespace k8s::io::api::core::v1 {
class Pod;
class PodTemplateSpec;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// Of new ones, and of what nodes say of theirs. `old`: null when it is new.
Warnings pod_warnings(const api::core::Pod& pod, const api::core::Pod* old);
// `path`: of the template.
Warnings template_warnings(const api::core::PodTemplateSpec& pod_template, std::string_view path);

}  // namespace kinds
