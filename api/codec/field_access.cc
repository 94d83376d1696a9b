#include "api/codec/field_access.h"

#include <google/protobuf/generated_message_reflection.h>

#include <algorithm>

#include "api/proto/quantity.pb.h"
#include "base/check.h"

// Reflection gives offsets and a map's entries only to its friends. Protobuf reserves this name for
// code outside the library. The public way to read a map copies it into a list, which then stays
// with the message.
namespace google::protobuf::expr {
class CelMapReflectionFriend {
  public:
#ifndef COXSWAIN_USE_REFLECTION
    static const internal::ReflectionSchema& layout(const Reflection& r) { return r.schema_; }
#endif

    // These call `visit` with an iterator at each entry.
    template <class Visit>
    static void for_each_mutable(Message* m, const FieldDescriptor* f, const Visit& visit) {
        const Reflection& r = *m->GetReflection();
        const MapIterator end = r.MapEnd(m, f);
        for (MapIterator it = r.MapBegin(m, f); it != end; ++it)
            visit(it);
    }
    template <class Visit, class R = Reflection>
    static void for_each(const Message& m, const FieldDescriptor* f, const Visit& visit) {
        const R& r = *m.GetReflection();
        if constexpr (requires { r.ConstMapBegin(&m, f); }) {
            const auto end = r.ConstMapEnd(&m, f);
            for (auto it = r.ConstMapBegin(&m, f); it != end; ++it)
                visit(it);
        } else {
            // In the versions without those, iterating does not change the map.
            for_each_mutable(const_cast<Message*>(&m), f, visit);
        }
    }
    static bool insert(Message* m, const FieldDescriptor* f, const MapKey& key, MapValueRef* out) {
        return m->GetReflection()->InsertOrLookupMapValue(m, f, key, out);
    }
};
}  // namespace google::protobuf::expr

namespace api::codec {
namespace {

namespace internal = google::protobuf::internal;
using Friend = google::protobuf::expr::CelMapReflectionFriend;
using google::protobuf::MapIterator;
using Amount = k8s::io::apimachinery::pkg::api::resource::Quantity;

bool is_text(const FieldDescriptor& field) {
    return field.cpp_type() == FieldDescriptor::CPPTYPE_STRING;
}

template <class Map, class IsEqual>
bool includes_entries(const Map& all, const Map& some, const IsEqual& is_equal) {
    return std::all_of(some.begin(), some.end(), [&](const auto& entry) {
        const auto found = all.find(entry.first);
        return found != all.end() && is_equal(entry.second, found->second);
    });
}

}  // namespace

const Message& prototype_of(const Descriptor& type) {
    const Message* out = google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type);
    CHECK(out != nullptr, "{} is not a generated message", type.full_name());
    return *out;
}

FieldAccess::FieldAccess(const FieldDescriptor& descriptor)
    : field(&descriptor), reflection(prototype_of(*descriptor.containing_type()).GetReflection()) {
    CHECK(field->containing_oneof() == nullptr && !field->has_default_value() &&
              (field->is_repeated() || field->has_presence()),
          "{} has an unsupported layout", field->full_name());
    const Descriptor* const type = field->message_type();
    if (field->is_map()) {
        const Descriptor* const value = type->map_value()->message_type();
        CHECK(is_text(*type->map_key()) && (value != nullptr || is_text(*type->map_value())));
        shape_ = value == nullptr                ? Shape::kTextMap
                 : value == Amount::descriptor() ? Shape::kQuantityMap
                                                 : Shape::kOtherMap;
    } else if (field->is_repeated()) {
        shape_ = type != nullptr || is_text(*field) ? Shape::kPointerList : Shape::kNumberList;
    }
#ifndef COXSWAIN_USE_REFLECTION
    const internal::ReflectionSchema& layout = Friend::layout(*reflection);
    CHECK(!layout.IsFieldInlined(field), "{} has an unsupported layout", field->full_name());
    offset_ = layout.GetFieldOffset(field);
    if (shape_ != Shape::kSingular) return;
    const std::uint32_t bit = layout.HasBitIndex(field);
    presence_offset_ = layout.HasBitsOffset() + bit / 32 * 4;
    presence_mask_ = 1U << bit % 32;
    if (type != nullptr) empty_ = &prototype_of(*type);
#endif
}

#ifndef COXSWAIN_USE_REFLECTION
template <class Value>
const google::protobuf::Map<std::string, Value>& FieldAccess::map_of(const Message& m) const {
    return member<internal::TypeDefinedMapFieldBase<std::string, Value>>(m).GetMap();
}

int FieldAccess::other_size(const Message& m) const {
    return shape_ == Shape::kNumberList ? reflection->FieldSize(m, field)
                                        : member<internal::MapFieldBase>(m).size();
}
#endif

std::vector<MapEntry> FieldAccess::entries(const Message& m) const {
    std::vector<MapEntry> out;
    out.reserve(static_cast<std::size_t>(size(m)));
#ifndef COXSWAIN_USE_REFLECTION
    if (shape_ == Shape::kTextMap)
        for (const auto& [key, value] : map_of<std::string>(m))
            out.push_back({key, value, nullptr});
    else if (shape_ == Shape::kQuantityMap)
        for (const auto& [key, value] : map_of<Amount>(m))
            out.push_back({key, {}, &value});
    else
#endif
        Friend::for_each(m, field, [&](auto& it) {
            MapEntry& entry = out.emplace_back(MapEntry{std::string(it.GetKey().GetStringValue())});
            if (shape_ == Shape::kTextMap)
                entry.text = it.GetValueRef().GetStringValue();
            else
                entry.message = &it.GetValueRef().GetMessageValue();
        });
    std::ranges::sort(out, {}, &MapEntry::key);
    return out;
}

bool FieldAccess::has_equal_entries(const Message& a, const Message& b,
                                    bool (*is_equal)(const Message&, const Message&)) const {
    if (size(a) != size(b)) return false;
#ifndef COXSWAIN_USE_REFLECTION
    if (shape_ == Shape::kTextMap)
        return includes_entries(map_of<std::string>(a), map_of<std::string>(b), std::equal_to());
    if (shape_ == Shape::kQuantityMap)
        return includes_entries(map_of<Amount>(a), map_of<Amount>(b), is_equal);
#endif
    return std::ranges::equal(entries(a), entries(b), [&](const MapEntry& x, const MapEntry& y) {
        return x.key == y.key && (x.message ? is_equal(*x.message, *y.message) : x.text == y.text);
    });
}

std::vector<Message*> FieldAccess::mutable_values(Message* m) const {
    std::vector<Message*> out;
    out.reserve(static_cast<std::size_t>(size(*m)));
#ifndef COXSWAIN_USE_REFLECTION
    if (shape_ == Shape::kQuantityMap) {
        using Field = internal::TypeDefinedMapFieldBase<std::string, Amount>;
        for (auto& [key, value] : *const_cast<Field&>(member<Field>(*m)).MutableMap())
            out.push_back(&value);
        return out;
    }
#endif
    Friend::for_each_mutable(m, field, [&](MapIterator& it) {
        out.push_back(it.MutableValueRef()->MutableMessageValue());
    });
    return out;
}

google::protobuf::MapValueRef map_value(Message* m, const FieldDescriptor* f,
                                        const std::string& key, bool* added) {
    google::protobuf::MapKey wanted;
    wanted.SetStringValue(key);
    google::protobuf::MapValueRef out;
    *added = Friend::insert(m, f, wanted, &out);
    return out;
}

}  // namespace api::codec
