#pragma once
// What is filled in where nobody set it, by the types that objects are made of: a pod's template
// gets the same wherever it stands. Pure; any thread.

#include <string_view>
#include <vector>

#include "api/object.h"

namespace kinds {

// Types are named without "k8s.io.api.", fields as in Protobuf.

// `value`: text, a number, true or false, or {} for a message.
struct Constant {
    std::string_view type;
    std::string_view field;
    std::string_view value;
};
// What depends on more than one field. It runs before the type's constants, and before what is
// inside of it.
struct Completion {
    std::string_view type;
    void (*complete)(api::Message* message);
};
struct Defaults {
    std::vector<Constant> constants;
    std::vector<Completion> completions;
};

// Fills in what the built-in kinds (built_in.h) say of the object's type, and of all that it holds.
// Idempotent.
void set_defaults(api::Message* object);

}  // namespace kinds
