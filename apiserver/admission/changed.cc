#include "apiserver/admission/changed.h"

#include "api/codec/json.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/apply/managers.h"
#include "api/schema/conversion/conversion.h"

namespace apiserver {

api::TypeMeta written_type(const api::ResourceInfo& resource, const std::string& subresource) {
    const auto* sub = subresource.empty() ? nullptr : resource.subresource(subresource);
    if (sub == nullptr) return {resource.api_version(), std::string(resource.kind)};
    return {sub->group_version.empty() ? resource.api_version() : std::string(sub->group_version),
            std::string(sub->kind)};
}

bool is_request(const AdmittedWrite& write) {
    return write.object->GetDescriptor() !=
           api::stored_as(*write.asked).prototype().GetDescriptor();
}

boost::json::value object_json(const AdmittedWrite& write, const api::ResourceInfo& shown) {
    if (is_request(write))
        return api::to_value(*write.object, written_type(shown, write.subresource));
    return api::to_value(*api::in_version(write.object, shown),
                         {shown.api_version(), std::string(shown.kind)});
}

base::Status take_object(const boost::json::value& now, const api::ResourceInfo& shown,
                         const AdmittedWrite& write, std::vector<std::string>* warnings) {
    if (is_request(write)) {
        write.object->Clear();
        return api::from_value(now, write.object.get());
    }
    std::shared_ptr<api::Message> read(shown.prototype().New());
    TRY_VOID(api::from_value(now, read.get()));
    const auto& stored = api::stored_as(shown);
    if (read->GetDescriptor() != write.object->GetDescriptor()) read = api::convert(*read, stored);
    const auto& rules = kinds::rules_of(stored);
    TRY_VOID(rules.read(stored, read.get(), nullptr, api::structural::Nulls::kKeep));
    rules.set_defaults(stored, read.get());
    auto* managed = api::mutable_meta(read.get())->mutable_managedfields();
    if (const auto valid = api::apply::Managers::parse(*managed); !valid) {
        *managed = api::meta_of(*write.object).managedfields();
        if (warnings != nullptr)
            warnings->push_back(
                ".metadata.managedFields was in an invalid state after admission; this could be "
                "caused by an outdated mutating admission controller; please fix your requests: " +
                valid.error().message);
    }
    write.replace_object(*read);
    return {};
}

}  // namespace apiserver
