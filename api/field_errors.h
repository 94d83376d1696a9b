#pragma once
// The bound on lists of validation errors. An object can have several errors per element, and each
// may quote a long key or value. Pure; any thread.

#include <utility>
#include <vector>

#include "api/status.h"

namespace api {

// Whether `errors` takes another one. The first time that it does not, it gets a last entry that
// says so: validation still fails, whichever errors are filtered out later.
bool has_room(std::vector<FieldError>* errors);
// Whether this is that entry.
bool is_overflow(const FieldError& error);

inline void add_error(std::vector<FieldError>* errors, FieldError error) {
    if (has_room(errors)) errors->push_back(std::move(error));
}

}  // namespace api
