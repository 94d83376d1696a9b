#pragma once
// Rules come later than objects: what was stored before there was a rule for it may stay. Whoever
// takes a finalizer away, say, has nothing to do with it. Pure.

#include <set>
#include <string>
#include <utility>

#include "api/field_errors.h"
#include "api/kinds/place.h"

namespace kinds {

// Notes those faults of a changed object that it did not have before.
inline void note_new(FieldErrors now, const FieldErrors& before, FieldErrors* out) {
    std::set<std::string> known;
    for (const auto& fault : before)
        known.insert(fault.to_string());
    for (auto& fault : now)
        if (api::is_overflow(fault) || !known.contains(fault.to_string()))
            api::add_error(out, std::move(fault));
}

}  // namespace kinds
