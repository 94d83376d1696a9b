#pragma once
// Recognizes what API servers store: Kubernetes objects, and encrypted ones. Pure.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace tools {

// The object in a value, which is protobuf or JSON, with its apiVersion and kind. Nothing for other
// values, for an unknown protobuf type, and for corrupt data.
std::optional<boost::json::value> stored_object(std::string_view value);

struct Encryption {
    std::string provider;  // such as aescbc or kms
    std::string key;       // the name of the key, or of the KMS plugin
};

// Nothing unless the value has the prefix k8s:enc:PROVIDER:VERSION:NAME:.
std::optional<Encryption> encryption_of(std::string_view value);

}  // namespace tools
