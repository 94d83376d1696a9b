#pragma once
// Decoded objects that share their spec. Most revisions of an object change only its status, so the
// spec is decoded once, and each revision's message points to it. Readers see ordinary messages,
// and api::clone() makes a deep copy as usual. Any thread.

#include <memory>
#include <string_view>

#include "api/codec/json.h"
#include "api/object.h"

namespace api {

inline constexpr int kSpecNumber = 2;
// Null if objects of this type have no spec.
const google::protobuf::FieldDescriptor* spec_field(const google::protobuf::Descriptor& type);

// Decodes a serialized object of the type of `prototype`. It shares its spec with recently decoded
// objects that have an equal one. Null if the bytes are malformed.
ObjectPtr decode_shared(const Message& prototype, std::string_view message);
// About how much memory `object` keeps alive. Constant time for a result of decode_shared().
std::size_t decoded_bytes(const ObjectPtr& object);
// As to_json(). A shared spec is encoded once, for all objects and revisions that point to it.
std::string to_shared_json(const ObjectPtr& object, const TypeMeta& type);

// Whether two objects of one type point to the same spec.
bool shares_spec(const Message& a, const Message& b);
// A view of `object` that lacks the spec. All its fields must be singular messages.
ObjectPtr without_spec(const ObjectPtr& object);
// `object` with the spec of `lender` in place of its own. While shares_spec() holds, the caller
// must not change or clear that spec, or assign to the whole object.
std::shared_ptr<Message> with_spec_of(const ObjectPtr& lender, std::unique_ptr<Message> object);
// If `object` has the spec of `lender`, leaves it without a spec.
void return_spec(const Message& lender, Message* object);
// If `object` has the spec of `lender`, gives it a copy that it may change.
void unshare_spec(const Message& lender, Message* object);

}  // namespace api
