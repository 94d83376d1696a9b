#pragma once
// What expressions can know beforehand of the objects of a kind: their fields, and the types of
// these. Pure.

#include "api/scheme.h"
#include "api/schema/cel/type.h"

namespace kinds {

// kDyn where nothing is known.
api::cel::TypePtr message_type(const google::protobuf::Descriptor* message);
// What the schema's own rules see, with all of the metadata.
api::cel::TypePtr custom_type(const api::CustomResource& custom);

}  // namespace kinds
