#include "api/codec/equal.h"

#include <algorithm>
#include <cmath>

#include "base/check.h"

namespace api::codec {

namespace {

// Whether a field that is unset differs from one that is set to its default.
enum class Presence : bool { kIgnored, kCounts };

template <Presence presence>
bool equal_fields(const Message& a, const Message& b, const FieldInfo& f);

template <Presence presence>
bool equal_messages(const Message& a, const Message& b, const TypeInfo& info) {
    return &a == &b || std::ranges::all_of(info, [&](const FieldInfo& f) {
        return equal_fields<presence>(a, b, f);
    });
}

template <Presence presence>
bool equal_objects(const Message& a, const Message& b) {
    CHECK(typeid(a) == typeid(b));
    return equal_messages<presence>(a, b, type_info(a));
}

template <Presence presence>
bool equal_single(const Message& a, const Message& b, const FieldInfo& f) {
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return equal_messages<presence>(f.nested(a), f.nested(b), f.child());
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

template <Presence presence>
bool equal_element(const Message& a, const Message& b, const FieldInfo& f, int i) {
    const auto& r = *f.reflection;
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return equal_messages<presence>(f.messages(a)[i], f.messages(b)[i], f.child());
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

template <Presence presence>
bool equal_lists(const Message& a, const Message& b, const FieldInfo& f) {
    const int size = f.size(a);
    if (size != f.size(b)) return false;
    for (int i = 0; i < size; ++i)
        if (!equal_element<presence>(a, b, f, i)) return false;
    return true;
}

template <Presence presence>
bool equal_fields(const Message& a, const Message& b, const FieldInfo& f) {
    if (f.map) return f.has_equal_entries(a, b, equal_objects<presence>);
    if (f.repeated) return equal_lists<presence>(a, b, f);
    if (presence == Presence::kCounts && f.is_set(a) != f.is_set(b)) return false;
    return (!f.is_set(a) && !f.is_set(b)) || equal_single<presence>(a, b, f);
}

}  // namespace

bool is_equal(const Message& a, const Message& b) {
    return equal_objects<Presence::kCounts>(a, b);
}

bool is_equal(const Message& a, const Message& b, const FieldInfo& f) {
    return equal_fields<Presence::kCounts>(a, b, f);
}

bool is_equivalent(const Message& a, const Message& b) {
    return equal_objects<Presence::kIgnored>(a, b);
}

}  // namespace api::codec
