#pragma once
// Recognizes the Kubernetes objects that API servers store. Pure.

#include <boost/json/value.hpp>
#include <optional>
#include <string_view>

namespace tools {

// The object in a value, which is protobuf or JSON, with its apiVersion and kind. Nothing for other
// values, for an unknown protobuf type, and for corrupt data.
std::optional<boost::json::value> stored_object(std::string_view value);

}  // namespace tools
