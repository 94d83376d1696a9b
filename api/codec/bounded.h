#pragma once
// The decoders for a client's input. They are those of json.h and yaml.h, but draw on a budget
// while they build. If it is exceeded they fail, and the caller reports Budget::error(). Pure; any
// thread.

#include <string_view>

#include "api/budget.h"
#include "api/codec/json.h"

namespace api {

base::Status from_json(std::string_view text, google::protobuf::Message* message, TypeMeta* type,
                       JsonProblems* problems, Budget* budget);
// Adds duplicate fields to `problems`, which may be null.
base::Result<boost::json::value> parse_json(std::string_view text, JsonProblems* problems,
                                            Budget* budget);
base::Result<boost::json::value> parse_yaml(std::string_view text, JsonProblems* duplicates,
                                            Budget* budget);
// False if `encoded` is malformed, or exceeds the budget.
bool from_protobuf(std::string_view encoded, google::protobuf::Message* message, Budget* budget);

}  // namespace api
