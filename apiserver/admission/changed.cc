#include "apiserver/admission/changed.h"

#include "api/codec/json.h"
#include "kinds/kind_rules.h"
#include "schema/conversion/conversion.h"

namespace apiserver {

boost::json::value object_json(const AdmittedWrite& write, const api::ResourceInfo& shown) {
    return api::to_value(*api::in_version(write.object, shown),
                         {shown.api_version(), std::string(shown.kind)});
}

base::Status take_object(const boost::json::value& now, const api::ResourceInfo& shown,
                         const AdmittedWrite& write) {
    std::shared_ptr<api::Message> read(shown.prototype().New());
    TRY_VOID(api::from_value(now, read.get()));
    const auto& stored = api::stored_as(shown);
    if (read->GetDescriptor() != write.object->GetDescriptor()) read = api::convert(*read, stored);
    const auto& rules = kinds::rules_of(stored);
    TRY_VOID(rules.read(stored, read.get(), nullptr, api::structural::Nulls::kKeep));
    rules.set_defaults(stored, read.get());
    write.object->CopyFrom(*read);
    return {};
}

}  // namespace apiserver
