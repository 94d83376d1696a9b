#pragma once
// Paths with names and queries in them, for get_json(). Pure.

#include <string>
#include <string_view>

namespace api {

std::string path_part(std::string_view name);
// Nothing is added where there is no value.
void add_query(std::string* path, const char* key, std::string_view value);

}  // namespace api
