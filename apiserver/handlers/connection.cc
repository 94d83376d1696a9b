#include "apiserver/handlers/connection.h"

#include <boost/algorithm/string/split.hpp>

#include "api/codec/types.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/worker.h"
#include "base/ascii.h"

namespace apiserver {

namespace {

using google::protobuf::FieldDescriptor;

// "80,443"
base::Status add_ports(const std::string& list, const FieldDescriptor* field, api::Message* out) {
    std::vector<std::string> ports;
    boost::split(ports, list, [](char c) { return c == ','; });
    for (const std::string& text : ports) {
        const auto port = base::parse_number<std::uint16_t>(text);
        if (!port) return api::bad_request(fmt::format("invalid port \"{}\"", text));
        out->GetReflection()->AddInt32(out, field, *port);
    }
    return {};
}

}  // namespace

base::Result<std::shared_ptr<api::Message>> connection_options(const api::ResourceInfo& resource,
                                                               const RequestInfo& info,
                                                               std::string_view path) {
    const auto* part = resource.subresource(info.subresource);
    CHECK(part != nullptr, "{} has no subresource {}", resource.plural, info.subresource);
    std::shared_ptr<api::Message> out(api::new_message(api::message_name_of("v1", part->kind)));
    const auto* r = out->GetReflection();
    for (const auto& field : api::codec::type_info(out->GetDescriptor())) {
        const auto* f = field.field;
        if (field.cpp_type == FieldDescriptor::CPPTYPE_BOOL) {
            if (info.flag(field.name)) r->SetBool(out.get(), f, true);
        } else if (!field.repeated) {
            const std::string_view value = field.name == "path" ? path : info.param(field.name);
            if (!value.empty()) r->SetString(out.get(), f, std::string(value));
        } else {
            for (const auto& [name, value] : info.query) {
                if (name != field.name) continue;
                if (field.cpp_type == FieldDescriptor::CPPTYPE_INT32)
                    TRY_VOID(add_ports(value, f, out.get()));
                else
                    r->AddString(out.get(), f, value);
            }
        }
    }
    return out;
}

base::Task<boost::json::object> admit_connection(Worker& server,
                                                 std::shared_ptr<RequestContext> context,
                                                 std::string path) {
    const auto& info = context->info;
    CO_TRY(const auto options, connection_options(*context->resource, info, path));
    const AdmittedWrite request{context->resource, info.subresource, "CONNECT", info.name,
                                info.namespace_,   options,          nullptr};
    const WriteContext writer = context->write_context();
    CO_TRY_VOID(co_await server.registry().admission().admit_request(request, writer));
    CO_TRY_VOID(co_await server.registry().admission().confirm_request(request, writer));
    co_return api::to_value(*options).as_object();
}

}  // namespace apiserver
