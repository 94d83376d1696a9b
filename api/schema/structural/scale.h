#pragma once
// The values that a scale subresource reads and writes, in custom objects. Pure; any thread.

#include <boost/json/object.hpp>

#include "api/schema/structural/schema.h"

namespace k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1 {
class CustomResourceSubresourceScale;
}

namespace api::structural {

using ScalePaths = ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1::
    CustomResourceSubresourceScale;

// Appends what is at the paths and is no number of replicas, or no text where the selector is. What
// is not there is right. `status_only`: of a write to the status subresource.
void check_scale(const ScalePaths& paths, const boost::json::object& object, bool status_only,
                 FieldErrors* errors);

}  // namespace api::structural
