#pragma once
// The codec's tables: of each message type, how its JSON looks. Built once a type, when it is first
// needed, from the descriptor and its options; then constant for the life of the process. Any
// thread.

#include <array>
#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <typeinfo>
#include <unordered_map>
#include <vector>

#include "api/codec/field_access.h"

namespace api::codec {

// What a message is in JSON.
enum class Form {
    kObject,
    kQuantity,     // string
    kTime,         // RFC 3339, seconds
    kMicroTime,    // RFC 3339, microseconds
    kDuration,     // Go's "1h2m3s"
    kIntOrString,  // number or string
    kRawJson,      // the JSON that its bytes are
    kStringArray,  // its only field, a list of strings
    kSchemaOrArray,
    kSchemaOrBool,
    kSchemaOrStringArray,
};

struct TypeInfo;

struct FieldInfo : FieldAccess {
    bool map = false;
    bool repeated = false;
    bool inlined = false;
    bool always = false;
    bool pointer = false;
    FieldDescriptor::CppType cpp_type = FieldDescriptor::CPPTYPE_STRING;  // a map's: its value's
    FieldDescriptor::Type type = FieldDescriptor::TYPE_STRING;            // the same
    const Descriptor* message = nullptr;                                  // the same
    std::string name;  // in JSON; empty when inlined or not in JSON
    std::string key;   // "name": as it is written
    // Of a strategic merge patch. Most fields have neither.
    std::string_view patch_strategy;
    std::string_view patch_merge_key;
    // kind and apiVersion stand in these nested objects, too (StatefulSet's claim templates).
    const char* nested_kind = nullptr;

    // The type of the message. `message` is not null.
    const TypeInfo& child() const;

  private:
    mutable std::atomic<const TypeInfo*> child_{nullptr};
};

// A JSON key of an object and where its value goes.
struct Slot {
    std::vector<const FieldInfo*> through;  // inlined messages, outermost first
    const FieldInfo* field = nullptr;       // null: kind or apiVersion
    std::size_t index = 0;                  // in the object
};

inline constexpr std::size_t kMaxSlots = 128;

struct TypeInfo {
    const Descriptor* descriptor = nullptr;
    const Reflection* reflection = nullptr;
    Form form = Form::kObject;
    bool type_meta = false;
    std::unique_ptr<FieldInfo[]> fields;
    std::size_t field_count = 0;
    std::unordered_map<std::string_view, Slot> slots;  // by JSON name
    // Holds the fields that have no slot, as one JSON object. Null in most types: there is none.
    const FieldDescriptor* rest = nullptr;

    const FieldInfo* begin() const { return fields.get(); }
    const FieldInfo* end() const { return fields.get() + field_count; }
};

const TypeInfo& type_info(const Descriptor* descriptor);
// Avoids GetDescriptor(), which goes through call_once each time.
const TypeInfo& type_info(const Message& message);

// One T for each message type, made when it is first asked for, kept for the life of the process.
// Any thread, no lock: two threads may make the same one, and one of them is thrown away. For
// static storage only. A type is known by its descriptor, or by another Key that is as permanent.
template <class T, class Key = Descriptor>
class PerType {
  public:
    // `make(descriptor)` answers a std::unique_ptr<const T>; it may ask for other types.
    template <class Make>
    const T& get(const Key* d, Make make) {
        std::size_t at = std::hash<const void*>{}(d) / 16 % kPlaces;
        std::unique_ptr<const Entry> made;
        for (;; at = (at + 1) % kPlaces) {
            const Entry* have = places_[at].load(std::memory_order_acquire);
            if (have == nullptr) {
                if (!made) made = std::unique_ptr<const Entry>(new Entry{d, make(d)});
                if (places_[at].compare_exchange_strong(have, made.get(),
                                                        std::memory_order_acq_rel))
                    return *made.release()->value;
            }
            if (have->descriptor == d) return *have->value;
        }
    }

  private:
    struct Entry {
        const Key* descriptor;
        std::unique_ptr<const T> value;
    };
    // Several times as many as there are types: there is always a free one.
    static constexpr std::size_t kPlaces = 4096;
    std::array<std::atomic<const Entry*>, kPlaces> places_{};
};

// The descriptor tables of the .proto files; see proto_files.cc.
const void* const* message_files();

// "v1.Pod": how Go calls the type.
std::string go_type(const Descriptor* descriptor);
// "string", "[]v1.Container", "map[string]string".
std::string go_type(const FieldInfo& field);

// Appends `"name":value` of one field to an object that is still open; nothing when the field is
// not in the object's JSON.
void append_json_field(std::string* out, const Message& message, const FieldInfo& field);

}  // namespace api::codec
