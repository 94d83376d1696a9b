#pragma once
// The beta versions in which kube-apiserver has stored built-in kinds since Kubernetes 1.16. An
// object keeps its version until it is written again, however often its cluster is upgraded. Pure;
// any thread.

#include <string_view>

#include "api/codec/json.h"
#include "api/object.h"

namespace api {

// Whether decode_beta() keeps the meaning of objects of this type.
bool is_convertible_beta(const TypeMeta& type);

// Decodes protobuf of such a type into `out`, the v1 message of the same kind, in canonical form.
// False if it is malformed.
bool decode_beta(const TypeMeta& type, std::string_view encoded, Message* out);
// The same for JSON, which kube-apiserver stores with --storage-media-type=application/json.
bool decode_beta_json(const TypeMeta& type, std::string_view text, Message* out);
// The last step of both: converts the fields whose meaning or default has changed.
bool convert_beta_values(Message* out);

}  // namespace api
