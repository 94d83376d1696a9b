#pragma once
// FieldsV1 as text, looked at without reading it: most writes change what their manager owns
// already, and only that has to be known. Pure.

#include <string_view>

#include "api/schema/apply/field_set.h"

namespace api::apply {

// False only if the text, however it is spelled, has no member of `set`. It parses nothing.
bool may_overlap(std::string_view fields_v1, const FieldSet& set);

// How many members of `set` the text has. The text is as FieldSet::to_json() writes it; of what is
// none, nothing is found from the fault on.
std::size_t common_members(std::string_view fields_v1, const FieldSet& set);

}  // namespace api::apply
