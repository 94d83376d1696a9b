#pragma once
// Type: what a value is when configurations are merged: which fields an object has, and whether a
// list or a map is merged item by item or is one thing that is replaced as a whole. A plain graph
// that may lead back to itself. Who makes a Type keeps it, and all that it points to, as long as it
// is used; those of messages live as long as the process (message_types.h). Any thread.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace api::apply {

struct Type {
    enum class Kind : std::uint8_t {
        kNumber,
        kString,
        kBoolean,
        kScalar,  // any of them
        kMap,     // a JSON object: of declared fields, of any keys, or of both
        kList,
        kUntyped,  // whatever it is: objects are granular, lists are atomic
    };
    struct Field {
        std::string name;
        const Type* type = nullptr;
    };
    struct Key {
        std::string name;
        // JSON of what an element without it means; "" when it then just has no such key.
        std::string otherwise;
    };

    Kind kind = Kind::kUntyped;
    // Owned, compared and replaced as a whole. An atomic kUntyped is so in any shape.
    bool atomic = false;
    // kMap: its declared fields; see sort_fields().
    std::vector<Field> fields;
    // kList: what its elements are. kMap: what stands under other keys; null: there are none.
    const Type* element = nullptr;
    // kList that is not atomic: what tells its elements apart. None: it is a set of scalars.
    std::vector<Key> keys;

    // To be called once `fields` is complete: field() needs them in order.
    void sort_fields();
    // Null when there is no such declared field.
    const Type* field(std::string_view name) const;
    // Of a declared field or of another key; null when the map may not have it.
    const Type* member(std::string_view name) const {
        const Type* declared = field(name);
        return declared != nullptr ? declared : element;
    }
};

// Of values that no schema describes: objects are granular, lists atomic.
const Type& untyped();
// The same, atomic in any shape.
const Type& untyped_atomic();

}  // namespace api::apply
