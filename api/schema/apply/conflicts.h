#pragma once
// Who stands in the way of a manager that applies something. Pure.

#include <vector>

#include "base/error.h"
#include "api/schema/apply/managers.h"

namespace api::apply {

// Fields that would change, and whose they are.
struct Conflict {
    meta::ManagedFieldsEntry owner;  // without fields
    FieldSet fields;
};

// 409 with a cause FieldManagerConflict for each field, in upstream's words: clients show them.
// `conflicts` is not empty.
base::Error conflict_error(std::vector<Conflict> conflicts);

}  // namespace api::apply
