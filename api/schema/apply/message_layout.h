#pragma once
// A message as it is walked over to tell whose its fields are. Of api/schema/apply only. Constant; any
// thread.

#include <string>
#include <vector>

#include "api/codec/types.h"
#include "api/schema/apply/type.h"

namespace api::apply {

struct MessageType;

// A field of an object's JSON.
struct Member {
    enum class Kind {
        kWhole,   // a scalar, or what is atomic
        kObject,  // granular
        kList,
        kMap,
    };
    // A key of a list: in each of its elements, and what it means when it is not there.
    struct Key {
        const codec::Slot* slot = nullptr;
        std::string otherwise;
    };

    std::vector<const codec::FieldInfo*> through;  // inlined messages, outermost first
    const codec::FieldInfo* field = nullptr;
    std::string opening;  // `"f:name":{`
    const Type* type = nullptr;
    Kind kind = Kind::kWhole;
    // kObject: what is in it. kList, kMap: in each element, where that is a granular object; else
    // null.
    const MessageType* inner = nullptr;
    std::vector<Key> keys;  // kList: in the order of names; none: it is a set
    bool servers = false;   // of an object's metadata: only the server writes it

    // The message that has the field.
    const codec::Message& holder(const codec::Message& object) const {
        const codec::Message* out = &object;
        for (const auto* f : through)
            out = &f->nested(*out);
        return *out;
    }
};

struct MessageType {
    Type type;
    std::vector<Member> members;  // in the order of their names
};

// Null when it is no part of a built-in object.
const MessageType* message_type(const codec::Descriptor* descriptor);

// What an element of such a list is known by: `{"port":80,"protocol":"TCP"}`.
std::string key_of(const codec::Message& element, const Member& list);

}  // namespace api::apply
