#pragma once
// The decoders for what clients, webhooks and other servers send. They are those of json.h and
// yaml.h, but draw on a budget while they build. If it is exceeded they fail, and the caller may
// report Budget::error(). The control plane parses JSON only with these and with server_json.h,
// which test/api/check_budgets.py enforces. Pure; any thread.

#include <string_view>

#include "api/budget.h"
#include "api/codec/json.h"

namespace api {

// For a response that may repeat two objects, list a namespace or describe a whole API.
inline Budget response_budget() {
    return Budget({.elements = 1'000'000, .bytes = std::size_t{48} << 20});
}

// The errors of these two name the limit.
base::Result<boost::json::value> parse_json(std::string_view text, Budget budget,
                                            int max_depth = kMaxJsonDepth);
base::Status from_json(std::string_view text, google::protobuf::Message* message, Budget budget,
                       TypeMeta* type = nullptr);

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
