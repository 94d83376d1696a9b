#pragma once
// Random changes that follow an object's protobuf schema, so that stories also set the fields that
// the grammar does not name. The API server's validation decides which changes count. Pure.

#include "api/object.h"
#include "base/random.h"

namespace cluster_sim {

// Sets or clears one field outside the metadata and status, and fills the required fields on the
// way to it. Returns the field's path and value.
std::string mutate(api::Message* object, base::Random* random);

}  // namespace cluster_sim
