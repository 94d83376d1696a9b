#include "api/codec/field_access.h"

#include <google/protobuf/generated_message_reflection.h>

#include <algorithm>

#include "api/proto/quantity.pb.h"
#include "base/check.h"

static_assert(GOOGLE_PROTOBUF_VERSION / 1000 == 3021,
              "FieldAccess was written for protobuf 3.21: check it with field_access_test.cc");

// Reflection gives offsets and a map's entries only to its friends. Protobuf reserves this name for
// code outside the library. The public way to read a map copies it into a list, which then stays
// with the message.
namespace google::protobuf::expr {
class CelMapReflectionFriend {
  public:
    static const internal::ReflectionSchema& layout(const Reflection& r) { return r.schema_; }

    // Calls `visit` with an iterator at each entry.
    template <class Visit>
    static void for_each(const Message& m, const FieldDescriptor* f, const Visit& visit) {
        // Iterating does not change the map.
        auto* const holder = const_cast<Message*>(&m);
        const Reflection& r = *m.GetReflection();
        const MapIterator end = r.MapEnd(holder, f);
        for (MapIterator it = r.MapBegin(holder, f); it != end; ++it)
            visit(it);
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
    const internal::ReflectionSchema& layout = Friend::layout(*reflection);
    CHECK(field->containing_oneof() == nullptr && !field->has_default_value() &&
              !layout.IsFieldInlined(field) && (field->is_repeated() || field->has_presence()),
          "{} has an unsupported layout", field->full_name());
    offset_ = layout.GetFieldOffset(field);
    const Descriptor* const type = field->message_type();
    if (field->is_map()) {
        const Descriptor* const value = type->map_value()->message_type();
        CHECK(is_text(*type->map_key()) && (value != nullptr || is_text(*type->map_value())));
        shape_ = value == nullptr                ? Shape::kTextMap
                 : value == Amount::descriptor() ? Shape::kQuantityMap
                                                 : Shape::kOtherMap;
    } else if (field->is_repeated()) {
        shape_ = type != nullptr || is_text(*field) ? Shape::kPointerList : Shape::kNumberList;
    } else {
        const std::uint32_t bit = layout.HasBitIndex(field);
        presence_offset_ = layout.HasBitsOffset() + bit / 32 * 4;
        presence_mask_ = 1U << bit % 32;
        if (type != nullptr) empty_ = &prototype_of(*type);
    }
}

template <class Value>
const google::protobuf::Map<std::string, Value>& FieldAccess::map_of(const Message& m) const {
    return member<internal::TypeDefinedMapFieldBase<std::string, Value>>(m).GetMap();
}

int FieldAccess::other_size(const Message& m) const {
    return shape_ == Shape::kNumberList ? reflection->FieldSize(m, field)
                                        : member<internal::MapFieldBase>(m).size();
}

std::vector<MapEntry> FieldAccess::entries(const Message& m) const {
    std::vector<MapEntry> out;
    out.reserve(static_cast<std::size_t>(size(m)));
    if (shape_ == Shape::kTextMap) {
        for (const auto& [key, value] : map_of<std::string>(m))
            out.push_back({key, &value, nullptr});
    } else if (shape_ == Shape::kQuantityMap) {
        for (const auto& [key, value] : map_of<Amount>(m))
            out.push_back({key, nullptr, &value});
    } else {
        Friend::for_each(m, field, [&](MapIterator& it) {
            out.push_back(
                {it.GetKey().GetStringValue(), nullptr, &it.GetValueRef().GetMessageValue()});
        });
    }
    std::ranges::sort(out, {}, &MapEntry::key);
    return out;
}

bool FieldAccess::has_equal_entries(const Message& a, const Message& b,
                                    bool (*is_equal)(const Message&, const Message&)) const {
    if (size(a) != size(b)) return false;
    if (shape_ == Shape::kTextMap)
        return includes_entries(map_of<std::string>(a), map_of<std::string>(b), std::equal_to());
    if (shape_ == Shape::kQuantityMap)
        return includes_entries(map_of<Amount>(a), map_of<Amount>(b), is_equal);
    return std::ranges::equal(entries(a), entries(b), [&](const MapEntry& x, const MapEntry& y) {
        return x.key == y.key && is_equal(*x.message, *y.message);
    });
}

std::vector<Message*> FieldAccess::mutable_values(Message* m) const {
    std::vector<Message*> out;
    out.reserve(static_cast<std::size_t>(size(*m)));
    if (shape_ == Shape::kQuantityMap) {
        using Field = internal::TypeDefinedMapFieldBase<std::string, Amount>;
        for (auto& [key, value] : *const_cast<Field&>(member<Field>(*m)).MutableMap())
            out.push_back(&value);
    } else {
        Friend::for_each(*m, field, [&](MapIterator& it) {
            out.push_back(it.MutableValueRef()->MutableMessageValue());
        });
    }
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
