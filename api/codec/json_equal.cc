// operator== of Boost.JSON's values. The library's own copies each member of an object before it
// compares it, at every level, so a deep value of 1 MB takes 500 MB. The linker sends all calls
// here
// (--wrap in api/meson.build), which leaves no comparison to be overlooked.

#include <algorithm>
#include <boost/json/value.hpp>

namespace api::codec {

using boost::json::array;
using boost::json::object;
using boost::json::value;

// NOLINTBEGIN(misc-use-internal-linkage)
bool library_equal(const value& a, const value& b) asm("__real__ZNK5boost4json5value5equalERKS1_");
bool values_equal(const value& a, const value& b) asm("__wrap__ZNK5boost4json5value5equalERKS1_");
bool arrays_equal(const array& a, const array& b) asm("__wrap__ZNK5boost4json5array5equalERKS1_");
bool objects_equal(const object& a,
                   const object& b) asm("__wrap__ZNK5boost4json6object5equalERKS1_");
// NOLINTEND(misc-use-internal-linkage)

bool values_equal(const value& a, const value& b) {
    if (a.is_object() && b.is_object()) return objects_equal(a.get_object(), b.get_object());
    if (a.is_array() && b.is_array()) return arrays_equal(a.get_array(), b.get_array());
    return library_equal(a, b);
}

bool arrays_equal(const array& a, const array& b) {
    return std::ranges::equal(a, b, values_equal);
}

bool objects_equal(const object& a, const object& b) {
    const auto is_in_b = [&](const auto& member) {
        const value* other = b.if_contains(member.key());
        return other != nullptr && values_equal(member.value(), *other);
    };
    return a.size() == b.size() && std::ranges::all_of(a, is_in_b);
}

}  // namespace api::codec
