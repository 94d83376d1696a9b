#include "api/kinds/go_json.h"

#include <algorithm>
#include <cctype>
#include <set>

#include "api/codec/json.h"
#include "api/codec/quote.h"
#include "api/codec/reader.h"
#include "api/codec/types.h"
#include "api/field_errors.h"
#include "base/bytes.h"

namespace kinds {

namespace {

using api::codec::FieldInfo;
using google::protobuf::FieldDescriptor;

// "apiGroup" → "APIGroup", "type" → "Type".
std::string go_name(const std::string& name) {
    if (name == "cidrs") return "CIDRs";
    static const std::set<std::string, std::less<>> kShort = {
        "api", "cel", "cidr", "csi", "dns", "fc", "fs",  "gce", "grpc", "http", "id",
        "ip",  "nfs", "pid",  "rbd", "aws", "se", "tcp", "tls", "tty",  "uid",  "url"};
    const auto end = std::find_if(name.begin(), name.end(),
                                  [](unsigned char c) { return std::isupper(c) != 0; });
    std::string out = name;
    const auto upper = [](unsigned char c) { return static_cast<char>(std::toupper(c)); };
    const auto first = out.begin() + (end - name.begin());
    std::transform(out.begin(),
                   kShort.contains(std::string(name.begin(), end)) ? first : out.begin() + 1,
                   out.begin(), upper);
    return out;
}

std::string scalar(const api::Message& m, const FieldInfo& f) {
    const auto* r = m.GetReflection();
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_STRING:
            if (f.field->type() == FieldDescriptor::TYPE_BYTES)
                return api::json_quote(base::base64_encode(r->GetString(m, f.field)));
            return api::json_quote(r->GetString(m, f.field));
        case FieldDescriptor::CPPTYPE_BOOL:
            return r->GetBool(m, f.field) ? "true" : "false";
        case FieldDescriptor::CPPTYPE_INT32:
            return std::to_string(r->GetInt32(m, f.field));
        case FieldDescriptor::CPPTYPE_INT64:
            return std::to_string(r->GetInt64(m, f.field));
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return go_json(r->GetMessage(m, f.field));
        default:
            return "null";
    }
}

std::string element(const api::Message& m, const FieldInfo& f, int i) {
    const auto* r = m.GetReflection();
    switch (f.cpp_type) {
        case FieldDescriptor::CPPTYPE_STRING:
            return api::json_quote(r->GetRepeatedString(m, f.field, i));
        case FieldDescriptor::CPPTYPE_BOOL:
            return r->GetRepeatedBool(m, f.field, i) ? "true" : "false";
        case FieldDescriptor::CPPTYPE_INT32:
            return std::to_string(r->GetRepeatedInt32(m, f.field, i));
        case FieldDescriptor::CPPTYPE_INT64:
            return std::to_string(r->GetRepeatedInt64(m, f.field, i));
        case FieldDescriptor::CPPTYPE_MESSAGE:
            return go_json(r->GetRepeatedMessage(m, f.field, i));
        default:
            return "null";
    }
}

std::string map_json(const api::Message& m, const FieldInfo& f) {
    std::string out;
    for (const auto& [key, text, message] : f.entries(m))
        out += (out.empty() ? "" : ",") + api::json_quote(key) + ":" +
               (message == nullptr ? api::json_quote(text) : go_json(*message));
    return "{" + out + "}";
}

std::string list_json(const api::Message& m, const FieldInfo& f) {
    std::string out;
    for (int i = 0; i < m.GetReflection()->FieldSize(m, f.field); ++i)
        out += (i == 0 ? "" : ",") + element(m, f, i);
    return "[" + out + "]";
}

std::string value(const api::Message& m, const FieldInfo& f) {
    if (f.map) return f.is_set(m) ? map_json(m, f) : "null";
    if (f.repeated) return m.GetReflection()->FieldSize(m, f.field) == 0 ? "null" : list_json(m, f);
    if (f.pointer && !m.GetReflection()->HasField(m, f.field)) return "null";
    return scalar(m, f);
}

// Without braces: what is embedded stands among the fields of what holds it.
std::string fields_json(const api::Message& m) {
    std::string out;
    for (const FieldInfo& f : api::codec::type_info(m.GetDescriptor())) {
        if (!out.empty()) out += ',';
        if (f.inlined)
            out += fields_json(m.GetReflection()->GetMessage(m, f.field));
        else if (!f.name.empty())
            out += api::json_quote(go_name(f.name)) + ":" + value(m, f);
    }
    return out;
}

}  // namespace

std::string go_json(const api::Message& message) {
    const auto* type = message.GetDescriptor();
    const bool is_own = type->full_name().starts_with("k8s.io.api.");
    if (!is_own || api::codec::type_info(type).form != api::codec::Form::kObject)
        return api::to_json(message);
    return "{" + fields_json(message) + "}";
}

void not_supported(const api::Message& value, Place::Words allowed, const Place& at) {
    auto fault = api::FieldError::not_supported(at.path(), "", {allowed.begin(), allowed.end()});
    fault.value = go_json(value);
    api::add_error(at.errors(), std::move(fault));
}

}  // namespace kinds
