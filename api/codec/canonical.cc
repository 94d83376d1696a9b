// One message, one form: what came by Protobuf as if it had come by JSON.

#include "api/codec/canonical.h"

#include <algorithm>

#include "api/codec/json.h"
#include "api/quantity.h"
#include "base/check.h"

namespace api {
namespace codec {

bool is_empty(const Message& m, const TypeInfo& info) {
    return std::ranges::none_of(info, [&](const FieldInfo& f) { return f.is_set(m); }) &&
           info.reflection->GetUnknownFields(m).empty();
}

bool is_zero_value(const Message& m, const TypeInfo& info) {
    return info.form == Form::kQuantity ? info.fields[0].text(m) == "0" : is_empty(m, info);
}

bool is_zero_field(const Message& m, const FieldInfo& f) {
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_STRING:
            return f.text(m).empty();
        case FieldDescriptor::CPPTYPE_BOOL:
            return !f.number<bool>(m);
        case FieldDescriptor::CPPTYPE_INT32:
            return f.number<std::int32_t>(m) == 0;
        case FieldDescriptor::CPPTYPE_INT64:
            return f.number<std::int64_t>(m) == 0;
        case FieldDescriptor::CPPTYPE_DOUBLE:
            return f.number<double>(m) == 0;
        default:
            CHECK(f.message != nullptr, "{}: a type that no table has", f.field->full_name());
            return is_zero_value(f.nested(m), f.child());
    }
}

namespace {

// What Go writes though it is zero.
base::Status canonical(Message* m, const TypeInfo& info);

base::Status canonical_field(Message* m, const FieldInfo& f) {
    base::Status status;
    if (f.message != nullptr)
        f.for_each_message(m, [&](Message* inner) {
            if (status) status = canonical(inner, f.child());
        });
    if (status && !f.map && !f.repeated && !f.pointer && is_zero_field(*m, f))
        f.reflection->ClearField(m, f.field);
    return status;
}

base::Status canonical(Message* m, const TypeInfo& info) {
    const auto& r = *info.reflection;
    if (!r.GetUnknownFields(*m).empty()) r.MutableUnknownFields(m)->Clear();
    switch (info.form) {
        case Form::kQuantity: {
            const std::string& text = info.fields[0].text(*m);
            TRY(std::string better, canonical_quantity(text.empty() ? "0" : text));
            if (better != text) r.SetString(m, info.fields[0].field, std::move(better));
            return {};
        }
        case Form::kTime:
            if (info.fields[1].is_set(*m)) r.ClearField(m, info.fields[1].field);
            return {};
        case Form::kMicroTime:
            if (is_zero_field(*m, info.fields[1])) r.ClearField(m, info.fields[1].field);
            return {};
        default:
            break;
    }
    for (const FieldInfo& f : info)
        if (f.is_set(*m)) TRY_VOID(canonical_field(m, f));
    return {};
}

}  // namespace
}  // namespace codec

base::Status canonicalize(google::protobuf::Message* message) {
    return codec::canonical(message, codec::type_info(*message));
}

}  // namespace api
