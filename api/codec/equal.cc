#include "api/codec/equal.h"

#include <algorithm>
#include <cmath>

#include "base/check.h"

namespace api::codec {

namespace {

bool equal_messages(const Message& a, const Message& b, const TypeInfo& info) {
    return &a == &b ||
           std::ranges::all_of(info, [&](const FieldInfo& f) { return is_equal(a, b, f); });
}

bool equal_single(const Message& a, const Message& b, const FieldInfo& f) {
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return equal_messages(f.nested(a), f.nested(b), f.child());
        case FieldDescriptor::CPPTYPE_STRING:
            return f.text(a) == f.text(b);
        case FieldDescriptor::CPPTYPE_BOOL:
            return f.number<bool>(a) == f.number<bool>(b);
        case FieldDescriptor::CPPTYPE_INT32:
            return f.number<std::int32_t>(a) == f.number<std::int32_t>(b);
        case FieldDescriptor::CPPTYPE_INT64:
            return f.number<std::int64_t>(a) == f.number<std::int64_t>(b);
        case FieldDescriptor::CPPTYPE_DOUBLE: {
            const auto x = f.number<double>(a);
            const auto y = f.number<double>(b);
            return x == y || (std::isnan(x) && std::isnan(y));  // an object equals its copy
        }
        default:
            CHECK(false, "{}: a type that no table has", f.field->full_name());
    }
}

bool equal_element(const Message& a, const Message& b, const FieldInfo& f, int i) {
    const auto& r = *f.reflection;
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return equal_messages(f.messages(a)[i], f.messages(b)[i], f.child());
        case FieldDescriptor::CPPTYPE_STRING:
            return f.texts(a)[i] == f.texts(b)[i];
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

bool equal_lists(const Message& a, const Message& b, const FieldInfo& f) {
    const int size = f.size(a);
    if (size != f.size(b)) return false;
    for (int i = 0; i < size; ++i)
        if (!equal_element(a, b, f, i)) return false;
    return true;
}

}  // namespace

bool is_equal(const Message& a, const Message& b) {
    CHECK(typeid(a) == typeid(b));
    return equal_messages(a, b, type_info(a));
}

bool is_equal(const Message& a, const Message& b, const FieldInfo& f) {
    if (f.map) return f.has_equal_entries(a, b, is_equal);
    if (f.repeated) return equal_lists(a, b, f);
    return f.is_set(a) == f.is_set(b) && (!f.is_set(a) || equal_single(a, b, f));
}

}  // namespace api::codec
