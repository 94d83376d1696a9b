#pragma once
// The types of built-in objects, from the descriptors of their messages and the options of
// api/proto/options.proto; and comparison of messages without making JSON of all that they say. The
// types are made once, when the first is needed, and live as long as the process. Any thread.

#include <google/protobuf/message.h>

#include "api/schema/apply/merge.h"
#include "api/schema/apply/type.h"

namespace api::apply {

// The type of a resource's objects, and of Scale. Of objects that are none of the built-in ones
// only the metadata has a type.
const Type& type_of(const google::protobuf::Descriptor* descriptor);

// The same as compare() on the JSON of both, which are messages of one type, but for what nobody
// ever owns: names, versions and the like are not looked at (never_owned()).
Difference compare(const google::protobuf::Message& before, const google::protobuf::Message& after);
// The same for objects whose type is not that of their message.
Difference compare(const google::protobuf::Message& before, const google::protobuf::Message& after,
                   const Type& type);

// FieldsV1 of all that a new object says beyond an empty one of its kind, in one pass and without a
// FieldSet: compare(empty, object).changed(). `left_out`: a field of the object that counts for
// nothing; "" for none.
std::string fields_of_new(const google::protobuf::Message& object, std::string_view left_out = {});

// apiVersion, kind and what the server writes into metadata.
const FieldSet& never_owned();

}  // namespace api::apply
