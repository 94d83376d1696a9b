#pragma once
// Paths to fields of a schema, as x-kubernetes-validations and selectableFields name them:
// `.spec.foo`, `.labels['a.b']`. Pure.

#include <string>
#include <string_view>

#include "base/result.h"
#include "api/schema/structural/node.h"

namespace api::structural {

struct FieldPath {
    std::string text;            // "spec.foo", "labels[a.b]": behind the path of the schema
    const Node* node = nullptr;  // null where additional fields have no schema
};

// InvalidArgument, in upstream's words, for a path that the schema does not have. `brackets`:
// whether it may have them.
base::Result<FieldPath> find_field(std::string_view path, const Node& schema, bool brackets = true);

}  // namespace api::structural
