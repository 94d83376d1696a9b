#include "api/kinds/selectable.h"

#include "api/codec/json.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/schema/custom_resource.h"
#include "api/schema/structural/json_path.h"

namespace kinds {

namespace {

struct Selectable {
    std::string_view kind;
    std::string_view group_version;
    std::string_view selector;
    std::string_view path;
};
constexpr Selectable kRows[] = {
#include "api/kinds/selectors.inc"
};

// The text of what a definition lets select; "" where there is nothing.
std::string custom_field(const api::Message& object, std::string_view path) {
    const auto fields = api::custom_fields(object);
    const auto parsed = api::structural::JsonPath::parse("." + std::string(path));
    const auto found = parsed ? parsed->find(fields) : std::vector<const boost::json::value*>();
    if (found.empty()) return {};
    return found[0]->is_string() ? std::string(found[0]->get_string()) : api::json_text(*found[0]);
}

std::string scalar_text(const api::Message& m, const google::protobuf::FieldDescriptor* f) {
    const auto* r = m.GetReflection();
    switch (f->cpp_type()) {
        case google::protobuf::FieldDescriptor::CPPTYPE_STRING:
            return r->GetString(m, f);
        case google::protobuf::FieldDescriptor::CPPTYPE_BOOL:
            return r->GetBool(m, f) ? "true" : "false";
        case google::protobuf::FieldDescriptor::CPPTYPE_INT32:
            return std::to_string(r->GetInt32(m, f));
        case google::protobuf::FieldDescriptor::CPPTYPE_INT64:
            return std::to_string(r->GetInt64(m, f));
        default:
            return {};
    }
}

}  // namespace

std::map<std::string, std::string> built_in_selectable(const api::ResourceInfo& resource) {
    std::map<std::string, std::string> out;
    for (const auto& row : kRows)
        if (row.kind == resource.kind && row.group_version == resource.api_version())
            out.emplace(row.selector, row.path);
    return out;
}

std::string selectable_field(const api::Message& object, std::string_view path) {
    if (object.GetDescriptor()->full_name() == api::kCustomObject && !path.starts_with("metadata."))
        return custom_field(object, path);
    if (path.starts_with("source") && object.GetDescriptor() == api::core::Event::descriptor()) {
        const auto& event = api::as<api::core::Event>(object);
        return event.source().component().empty() ? event.reportingcomponent()
                                                  : event.source().component();
    }
    const api::Message* at = &object;
    for (;;) {
        const auto dot = path.find('.');
        const auto* f = at->GetDescriptor()->FindFieldByName(std::string(path.substr(0, dot)));
        if (f == nullptr) return {};
        if (f->is_repeated()) {
            // status.podIPs: the first one.
            if (at->GetReflection()->FieldSize(*at, f) == 0 || f->message_type() == nullptr)
                return {};
            const auto& first = at->GetReflection()->GetRepeatedMessage(*at, f, 0);
            const auto* ip = first.GetDescriptor()->FindFieldByName("ip");
            return ip == nullptr ? std::string() : scalar_text(first, ip);
        }
        if (f->message_type() == nullptr)
            return dot == std::string_view::npos ? scalar_text(*at, f) : std::string();
        at = &at->GetReflection()->GetMessage(*at, f);
        if (dot == std::string_view::npos) return {};
        path.remove_prefix(dot + 1);
    }
}

}  // namespace kinds
