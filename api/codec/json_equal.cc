#include "api/codec/json_equal.h"

#include <algorithm>

namespace api {

bool json_equal(const boost::json::value& a, const boost::json::value& b) {
    if (a.is_object() && b.is_object()) return objects_equal(a.get_object(), b.get_object());
    if (a.is_array() && b.is_array()) return arrays_equal(a.get_array(), b.get_array());
    return a == b;
}

bool objects_equal(const boost::json::object& a, const boost::json::object& b) {
    const auto is_in_b = [&](const auto& member) {
        const boost::json::value* other = b.if_contains(member.key());
        return other != nullptr && json_equal(member.value(), *other);
    };
    return a.size() == b.size() && std::ranges::all_of(a, is_in_b);
}

bool arrays_equal(const boost::json::array& a, const boost::json::array& b) {
    return std::ranges::equal(a, b, json_equal);
}

}  // namespace api
