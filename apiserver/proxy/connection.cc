#include "apiserver/proxy/connection.h"

#include "api/codec/types.h"
#include "apiserver/admission/admission.h"
#include "apiserver/server.h"

namespace apiserver {

namespace {

using google::protobuf::FieldDescriptor;

// The options of such a connection, as the query says them: a PodExecOptions, …
std::unique_ptr<api::Message> connection_options(const api::ResourceInfo& resource,
                                                 const RequestInfo& info, std::string_view path) {
    const auto* part = resource.subresource(info.subresource);
    std::unique_ptr<api::Message> out(api::new_message(api::message_name_of("v1", part->kind)));
    const auto* r = out->GetReflection();
    for (const auto& field : api::codec::type_info(out->GetDescriptor())) {
        const auto* f = field.field;
        for (const auto& [name, value] : info.query) {
            if (name != field.name) continue;
            if (field.cpp_type == FieldDescriptor::CPPTYPE_BOOL)
                r->SetBool(out.get(), f, info.flag(name));
            else if (field.repeated && field.cpp_type == FieldDescriptor::CPPTYPE_INT32)
                r->AddInt32(out.get(), f, std::atoi(value.c_str()));
            else if (field.repeated)
                r->AddString(out.get(), f, value);
            else
                r->SetString(out.get(), f, value);
        }
        if (field.name == "path" && !path.empty()) r->SetString(out.get(), f, std::string(path));
    }
    return out;
}

}  // namespace

base::Task<void> admit_connection(ApiServer& server, std::shared_ptr<RequestContext> context,
                                  std::string_view path) {
    const auto& info = context->info;
    api::ObjectPtr options = connection_options(*context->resource, info, path);
    co_return co_await server.registry().admission().confirm_request(
        *context->resource, info.subresource, info.namespace_, info.name, std::move(options),
        context->write_context(), "CONNECT");
}

}  // namespace apiserver
