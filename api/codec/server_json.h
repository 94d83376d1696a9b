#pragma once
// JSON that an API server has written: stored objects, lists and watch events. It may be nested
// deeper than a client's request, because managedFields, lists and events add levels. Pure.

#include "api/codec/json.h"

namespace api {

// As from_json(), with twice its limit on depth.
base::Status from_server_json(std::string_view text, google::protobuf::Message* message);
// The same for parse_json().
inline base::Result<boost::json::value> parse_server_json(std::string_view text) {
    return parse_json(text, 2 * kMaxJsonDepth);
}

}  // namespace api
