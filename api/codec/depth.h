#pragma once
// The nesting of JSON values. Pure; any thread.

#include <algorithm>
#include <boost/json/value.hpp>

namespace api {

// The levels of arrays and objects in `value`: 0 for a scalar.
inline int depth_of(const boost::json::value& value) {
    int inner = 0;
    if (const auto* array = value.if_array())
        for (const auto& item : *array)
            inner = std::max(inner, depth_of(item));
    if (const auto* object = value.if_object())
        for (const auto& member : *object)
            inner = std::max(inner, depth_of(member.value()));
    return value.is_structured() ? inner + 1 : 0;
}

}  // namespace api
