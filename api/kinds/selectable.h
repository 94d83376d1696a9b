#pragma once
// Fields that objects can be selected by. Pure.

#include <map>
#include <string>
#include <string_view>

#include "api/object.h"

namespace kinds {

// Of a built-in resource: the selector, and the path that it compares.
std::map<std::string, std::string> built_in_selectable(const api::ResourceInfo& resource);
// The value at such a path ("spec.nodeName") of any object; "" when unset.
std::string selectable_field(const api::Message& object, std::string_view path);

}  // namespace kinds
