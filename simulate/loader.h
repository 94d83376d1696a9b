#pragma once
// Puts the input into a World. All pointers outlive the tasks.

#include "simulate/input/input.h"
#include "simulate/world.h"

namespace simulate {

// An object with a UID is restored as it is, with its status and owners. Any other goes through
// admission, and is applied on the server side, or else created. Missing namespaces are created.
// Errors name the object's origin.
base::Task<void> load_input(World* world, Input input);
// The same, but an invalid object that cannot keep a pod from running is skipped and listed.
base::Task<void> load_dump(World* world, const Dump* dump);

base::Task<void> ensure_namespace(World* world, std::string name);

// A stored resource, built in or custom. An empty `api_version` matches all. Null if there is none.
const api::ResourceInfo* find_stored_kind(World* world, std::string_view api_version,
                                          std::string_view kind);

// InvalidArgument for unknown fields, as kubectl's validation gives.
base::Status reject_unknown_fields(const api::JsonProblems& problems);
base::Status read_strictly(const json::value& value, api::Message* out);

}  // namespace simulate
