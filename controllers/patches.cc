#include "controllers/patches.h"

#include <boost/json.hpp>

#include "api/codec/json.h"

namespace controllers {
namespace {

base::Task<void> send_patch(std::shared_ptr<api::Client> client, const api::ResourceInfo* resource,
                            std::string ns, std::string name, std::string body,
                            std::string subresource) {
    CO_TRY_VOID(co_await client->patch(*resource, std::move(ns), std::move(name),
                                       api::PatchType::kMerge, std::move(body),
                                       std::move(subresource)));
    co_return base::Status();
}

base::Task<void> send_apply(std::shared_ptr<api::Client> client, const api::ResourceInfo* resource,
                            api::ForcedApply what) {
    CO_TRY_VOID(co_await client->apply(*resource, std::move(what)));
    co_return base::Status();
}

// In a merge patch, null removes the field.
boost::json::value list_or_null(boost::json::array list) {
    if (list.empty()) return nullptr;
    return boost::json::value(std::move(list));
}

}  // namespace

base::Task<void> patch_if_unchanged(std::shared_ptr<api::Client> client,
                                    const api::ResourceInfo& resource, const api::Message& object,
                                    boost::json::object patch, std::string subresource) {
    const auto& meta = api::meta_of(object);
    auto& metadata = patch["metadata"];
    if (!metadata.is_object()) metadata.emplace_object();
    metadata.get_object()["resourceVersion"] = meta.resourceversion();
    return send_patch(std::move(client), &resource, meta.namespace_(), meta.name(),
                      boost::json::serialize(patch), std::move(subresource));
}

base::Task<void> apply_if_unchanged(std::shared_ptr<api::Client> client,
                                    const api::ResourceInfo& resource, const api::Message& object,
                                    std::string manager, boost::json::object fields,
                                    std::string subresource) {
    const auto& meta = api::meta_of(object);
    fields["apiVersion"] = resource.api_version();
    fields["kind"] = resource.kind;
    fields["metadata"] = {
        {"name", meta.name()}, {"uid", meta.uid()}, {"resourceVersion", meta.resourceversion()}};
    return send_apply(std::move(client), &resource,
                      {meta.namespace_(), meta.name(), std::move(subresource), std::move(manager),
                       boost::json::serialize(fields)});
}

base::Task<void> patch_owners_and_finalizers(std::shared_ptr<api::Client> client,
                                             const api::ResourceInfo& resource,
                                             const api::Message& changed) {
    boost::json::array owners;
    for (const auto& owner : api::meta_of(changed).ownerreferences())
        owners.push_back(api::to_value(owner));
    boost::json::array finalizers;
    for (const auto& finalizer : api::meta_of(changed).finalizers())
        finalizers.emplace_back(finalizer);
    boost::json::object patch;
    auto& metadata = patch["metadata"].emplace_object();
    metadata["ownerReferences"] = list_or_null(std::move(owners));
    metadata["finalizers"] = list_or_null(std::move(finalizers));
    return patch_if_unchanged(std::move(client), resource, changed, std::move(patch), "");
}

base::Task<void> patch_with_labels(std::shared_ptr<api::Client> client,
                                   const api::ResourceInfo& resource, const api::Message& changed,
                                   boost::json::object patch) {
    auto& labels = patch["metadata"].emplace_object()["labels"].emplace_object();
    for (const auto& [name, value] : api::meta_of(changed).labels())
        labels[name] = value;
    return patch_if_unchanged(std::move(client), resource, changed, std::move(patch), "");
}

}  // namespace controllers
