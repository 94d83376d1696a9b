#pragma once
// FieldAccess: reads one field of a generated message in place. Protobuf's Reflection looks the
// field's offset up and checks its type in every call, which costs more than the read itself, and
// the codec visits every field of every object that is written. Immutable; any thread.
//
// Nothing is checked here: each message must be of the field's type, and each method is for one
// kind of field. This is the only code that depends on protobuf's memory layout. It knows that of
// 3.21, and calls Reflection with any other version, or if COXSWAIN_USE_REFLECTION is defined.

#include <google/protobuf/map_field.h>
#include <google/protobuf/message.h>

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#if GOOGLE_PROTOBUF_VERSION / 1000 != 3021 && !defined(COXSWAIN_USE_REFLECTION)
#define COXSWAIN_USE_REFLECTION
#endif

namespace api::codec {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using google::protobuf::RepeatedPtrField;

// The default instance of a generated type.
const Message& prototype_of(const Descriptor& type);

struct MapEntry {
    std::string key;
    // One of these points into the map: `message` unless it is null.
    std::string_view text;
    const Message* message = nullptr;
};

class FieldAccess {
  public:
    FieldAccess() = default;
    // CHECKs that it is a proto2 field without a oneof or a default value.
    explicit FieldAccess(const FieldDescriptor& descriptor);

    // Whether a singular field is present, or a list or a map has elements.
    bool is_set(const Message& m) const {
        return shape_ == Shape::kSingular ? is_present(m) : size(m) > 0;
    }

    // Singular fields. One that is not set reads as its zero value.
    template <class Number>
    Number number(const Message& m) const;
    const std::string& text(const Message& m) const;
    const Message& nested(const Message& m) const;

    // Lists and maps.
    int size(const Message& m) const;
    const RepeatedPtrField<Message>& messages(const Message& m) const { return list<Message>(m); }
    const RepeatedPtrField<std::string>& texts(const Message& m) const {
        return list<std::string>(m);
    }
    // In the order of their keys.
    std::vector<MapEntry> entries(const Message& m) const;
    // Whether two maps have the same keys, and `is_equal` holds for the values that are messages.
    bool has_equal_entries(const Message& a, const Message& b,
                           bool (*is_equal)(const Message&, const Message&)) const;

    // Calls `visit` with a pointer to each message that a field of any kind holds. Its type must be
    // a message.
    template <class Visit>
    void for_each_message(Message* m, const Visit& visit) const {
        if (!is_set(*m)) return;
        if (shape_ == Shape::kSingular) return visit(const_cast<Message*>(&nested(*m)));
        if (shape_ == Shape::kPointerList) {
            for (const Message& element : messages(*m))
                visit(const_cast<Message*>(&element));
            return;
        }
        for (Message* value : mutable_values(m))
            visit(value);
    }

    const FieldDescriptor* field = nullptr;
    const Reflection* reflection = nullptr;  // of the message that has the field

  private:
    enum class Shape : std::uint8_t {
        kSingular,
        kPointerList,  // of messages or strings
        kNumberList,
        kTextMap,
        kQuantityMap,
        kOtherMap,
    };

    bool is_present(const Message& m) const;
    template <class T>
    const RepeatedPtrField<T>& list(const Message& m) const;
    template <class T>
    static T load(const Message& m, std::uint32_t offset) {
        const char* const at = reinterpret_cast<const char*>(&m) + offset;
        T out;
        // NOLINTNEXTLINE(bugprone-sizeof-expression): T may be a pointer
        std::memcpy(static_cast<void*>(&out), at, sizeof(T));
        return out;
    }
    template <class T>
    const T& member(const Message& m) const {
        return *reinterpret_cast<const T*>(reinterpret_cast<const char*>(&m) + offset_);
    }
    template <class Value>
    const google::protobuf::Map<std::string, Value>& map_of(const Message& m) const;
    int other_size(const Message& m) const;
    std::vector<Message*> mutable_values(Message* m) const;

    const Message* empty_ = nullptr;  // of a singular message field
    std::uint32_t offset_ = 0;
    std::uint32_t presence_offset_ = 0;
    std::uint32_t presence_mask_ = 0;
    Shape shape_ = Shape::kSingular;
};

#ifndef COXSWAIN_USE_REFLECTION

inline bool FieldAccess::is_present(const Message& m) const {
    return (load<std::uint32_t>(m, presence_offset_) & presence_mask_) != 0;
}
template <class Number>
Number FieldAccess::number(const Message& m) const {
    return load<Number>(m, offset_);
}
inline const std::string& FieldAccess::text(const Message& m) const {
    return member<google::protobuf::internal::ArenaStringPtr>(m).Get();
}
inline const Message& FieldAccess::nested(const Message& m) const {
    const auto* present = load<const Message*>(m, offset_);
    return present != nullptr ? *present : *empty_;
}
template <class T>
const RepeatedPtrField<T>& FieldAccess::list(const Message& m) const {
    return member<RepeatedPtrField<T>>(m);
}
inline int FieldAccess::size(const Message& m) const {
    return shape_ == Shape::kPointerList ? messages(m).size() : other_size(m);
}

#else

inline bool FieldAccess::is_present(const Message& m) const {
    return reflection->HasField(m, field);
}
template <class Number>
Number FieldAccess::number(const Message& m) const {
    if constexpr (std::is_same_v<Number, bool>)
        return reflection->GetBool(m, field);
    else if constexpr (std::is_same_v<Number, std::int32_t>)
        return reflection->GetInt32(m, field);
    else if constexpr (std::is_same_v<Number, std::int64_t>)
        return reflection->GetInt64(m, field);
    else
        return reflection->GetDouble(m, field);
}
inline const std::string& FieldAccess::text(const Message& m) const {
    // Only a Cord would be copied into the last argument.
    return reflection->GetStringReference(m, field, nullptr);
}
inline const Message& FieldAccess::nested(const Message& m) const {
    return reflection->GetMessage(m, field);
}
template <class T>
const RepeatedPtrField<T>& FieldAccess::list(const Message& m) const {
// Its successor returns a view, which copies each string that is read.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    return reflection->GetRepeatedPtrField<T>(m, field);
#pragma GCC diagnostic pop
}
inline int FieldAccess::size(const Message& m) const {
    return reflection->FieldSize(m, field);
}

#endif

// Adds the entry, or finds the one there is.
google::protobuf::MapValueRef map_value(Message* m, const FieldDescriptor* f,
                                        const std::string& key, bool* added);

}  // namespace api::codec
