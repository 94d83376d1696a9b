#pragma once
// PathElement's text: read from FieldsV1, made of JSON values. Pure.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "api/schema/apply/field_set.h"
#include "api/schema/apply/type.h"

namespace api::apply {

// Reads "f:name", `k:{"port":80}`, `v:"x"`, "i:3". False for what is none. `out` stays empty for a
// kind that nobody knows yet: a later version may.
bool parse_element(std::string_view text, std::optional<PathElement>* out);

// JSON as Go writes what stands in an element: so that it may stand in HTML, too.
std::string element_text(std::string json);

inline PathElement field_element(std::string_view name) {
    return {PathElement::Kind::kField, std::string(name)};
}

// What an element of a list that is a set or a map is known by. InvalidArgument, in upstream's
// words, when it has no key, or cannot be in such a list.
base::Result<PathElement> element_of(const boost::json::value& item, const Type& list);

}  // namespace api::apply
