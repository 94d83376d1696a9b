#include "api/codec/equal.h"

#include "api/util.h"
#include "base/check.h"

namespace api::codec {

namespace {

bool equal_messages(const Message& a, const Message& b, const TypeInfo& info) {
    // Asking for each of many fields takes longer than writing the few that are set.
    constexpr std::size_t kManyFields = 12;
    if (info.field_count >= kManyFields && same(a, b)) return true;
    for (const FieldInfo& f : info)
        if (!is_equal(a, b, f)) return false;
    return true;
}

bool equal_single(const Message& a, const Message& b, const Reflection& r, const FieldInfo& f) {
    const bool has = r.HasField(a, f.field);
    if (has != r.HasField(b, f.field)) return false;
    if (!has) return true;
    std::string x;
    std::string y;
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return equal_messages(r.GetMessage(a, f.field), r.GetMessage(b, f.field), f.child());
        case FieldDescriptor::CPPTYPE_STRING:
            return r.GetStringReference(a, f.field, &x) == r.GetStringReference(b, f.field, &y);
        case FieldDescriptor::CPPTYPE_BOOL:
            return r.GetBool(a, f.field) == r.GetBool(b, f.field);
        case FieldDescriptor::CPPTYPE_INT32:
            return r.GetInt32(a, f.field) == r.GetInt32(b, f.field);
        case FieldDescriptor::CPPTYPE_INT64:
            return r.GetInt64(a, f.field) == r.GetInt64(b, f.field);
        case FieldDescriptor::CPPTYPE_DOUBLE:
            return r.GetDouble(a, f.field) == r.GetDouble(b, f.field);
        default:
            CHECK(false, "{}: a type that no table has", f.field->full_name());
    }
}

bool equal_element(const Message& a, const Message& b, const Reflection& r, const FieldInfo& f,
                   int i) {
    std::string x;
    std::string y;
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return equal_messages(r.GetRepeatedMessage(a, f.field, i),
                                  r.GetRepeatedMessage(b, f.field, i), f.child());
        case FieldDescriptor::CPPTYPE_STRING:
            return r.GetRepeatedStringReference(a, f.field, i, &x) ==
                   r.GetRepeatedStringReference(b, f.field, i, &y);
        case FieldDescriptor::CPPTYPE_BOOL:
            return r.GetRepeatedBool(a, f.field, i) == r.GetRepeatedBool(b, f.field, i);
        case FieldDescriptor::CPPTYPE_INT32:
            return r.GetRepeatedInt32(a, f.field, i) == r.GetRepeatedInt32(b, f.field, i);
        case FieldDescriptor::CPPTYPE_INT64:
            return r.GetRepeatedInt64(a, f.field, i) == r.GetRepeatedInt64(b, f.field, i);
        case FieldDescriptor::CPPTYPE_DOUBLE:
            return r.GetRepeatedDouble(a, f.field, i) == r.GetRepeatedDouble(b, f.field, i);
        default:
            CHECK(false, "{}: a type that no table has", f.field->full_name());
    }
}

bool equal_maps(const Message& a, const Message& b, const FieldInfo& f) {
    if (map_size(a, f.field) != map_size(b, f.field)) return false;
    const auto end = map_end(a, f.field);
    for (auto it = map_begin(a, f.field); it != end; ++it) {
        google::protobuf::MapValueConstRef other;
        if (!map_find(b, f.field, it.GetKey(), &other)) return false;
        const auto& value = it.GetValueRef();
        const bool same = f.message == nullptr ? value.GetStringValue() == other.GetStringValue()
                                               : equal_messages(value.GetMessageValue(),
                                                                other.GetMessageValue(), f.child());
        if (!same) return false;
    }
    return true;
}

}  // namespace

bool is_equal(const Message& a, const Message& b) {
    return &a == &b || equal_messages(a, b, type_info(a.GetDescriptor()));
}

bool is_equal(const Message& a, const Message& b, const FieldInfo& f) {
    const auto& r = *a.GetReflection();
    if (f.map) return equal_maps(a, b, f);
    if (!f.repeated) return equal_single(a, b, r, f);
    const int size = r.FieldSize(a, f.field);
    if (size != r.FieldSize(b, f.field)) return false;
    for (int i = 0; i < size; ++i)
        if (!equal_element(a, b, r, f, i)) return false;
    return true;
}

}  // namespace api::codec
