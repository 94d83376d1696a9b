#pragma once
// Rules of texts that say where something is: domains, and IP addresses in the one form in which
// they are printed. As the rules of api/names.h. Pure.

#include <string>
#include <string_view>

#include "api/kinds/place.h"

namespace kinds {

bool is_ip(std::string_view text);
std::string bad_canonical_ip(std::string_view text);
std::string bad_canonical_cidr(std::string_view text);
// Whether `part` is in `whole`, and less than it. Both are networks without faults.
bool is_part_of(std::string_view part, std::string_view whole);

// A domain's name, or "*." and one.
std::string bad_host(std::string_view text);
// "example.com/path".
void check_domain_path(std::string_view text, const Place& at);

}  // namespace kinds
