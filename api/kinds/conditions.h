#pragma once
// What newer kinds have in common about their statuses. Pure.

#include <google/protobuf/repeated_field.h>

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::apimachinery::pkg::apis::meta::v1 {
class Condition;
class ObjectMeta;
}  // namespace k8s::io::apimachinery::pkg::apis::meta::v1

namespace kinds {

// Of the type that the metadata has for them.
void check_conditions(const google::protobuf::RepeatedPtrField<api::meta::Condition>& conditions,
                      const Place& at);

}  // namespace kinds
