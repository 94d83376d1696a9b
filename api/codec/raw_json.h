#pragma once
// JSON that objects hold as text: the fields of custom resources, RawExtensions, and the values in
// a CRD's schema. Clients compare and hash its bytes, and so does the registry. Pure; any thread.

#include <boost/json/object.hpp>
#include <string>

#include "api/codec/json.h"

namespace api {

// As Go's encoding/json writes a map: with sorted keys, and escaped as by escape_like_go().
std::string canonical_json(const boost::json::value& value);
std::string canonical_json(const boost::json::object& object);

// Escapes <, >, &, U+2028 and U+2029 in JSON text.
std::string escape_like_go(std::string json);

// Wherever `object` has raw JSON of the same value as `old`, which has its type, it gets the bytes
// of `old`. So neither a patch nor a client's encoder changes a field that it only passes through.
void keep_equal_raw_json(const google::protobuf::Message& old, google::protobuf::Message* object);

}  // namespace api
