#pragma once
// Conditional merge patches. Many controller roles grant patch but not update, and a patch leaves
// the fields that we do not know alone. Used on the client's loop.

#include <boost/json/object.hpp>
#include <memory>
#include <string>
#include <string_view>

#include "api/client/client.h"
#include "api/codec/json.h"

namespace controllers {

// Applies `patch` to `object`; Conflict if the stored object has another resourceVersion.
base::Task<void> patch_if_unchanged(std::shared_ptr<api::Client> client,
                                    const api::ResourceInfo& resource, const api::Message& object,
                                    boost::json::object patch, std::string subresource);

// The same for a patch that makes the owner references and finalizers those of `changed`, a
// modified copy of the object.
base::Task<void> patch_owners_and_finalizers(std::shared_ptr<api::Client> client,
                                             const api::ResourceInfo& resource,
                                             const api::Message& changed);

// The same for a patch of the status subresource that sets the conditions of `changed`.
template <class T>
base::Task<void> patch_conditions(std::shared_ptr<api::Client> client, const T& changed) {
    boost::json::object patch;
    auto& conditions = patch["status"].emplace_object()["conditions"].emplace_array();
    for (const auto& condition : changed.status().conditions())
        conditions.push_back(api::to_value(condition));
    return patch_if_unchanged(std::move(client), api::resource_of<T>(), changed, std::move(patch),
                              "status");
}

// The same for `patch` together with the labels of `changed`. It removes no label.
base::Task<void> patch_with_labels(std::shared_ptr<api::Client> client,
                                   const api::ResourceInfo& resource, const api::Message& changed,
                                   boost::json::object patch);

// Applies `fields` to `object` as `manager`, taking them over from other managers. Conflict if the
// stored object is gone, or has another resourceVersion.
base::Task<void> apply_if_unchanged(std::shared_ptr<api::Client> client,
                                    const api::ResourceInfo& resource, const api::Message& object,
                                    std::string manager, boost::json::object fields,
                                    std::string subresource);

// The same for the condition `type` of `changed`, in the status subresource.
template <class T>
base::Task<void> apply_condition(std::shared_ptr<api::Client> client, const T& changed,
                                 std::string_view type, std::string manager) {
    boost::json::object fields;
    auto& conditions = fields["status"].emplace_object()["conditions"].emplace_array();
    for (const auto& condition : changed.status().conditions())
        if (condition.type() == type) conditions.push_back(api::to_value(condition));
    return apply_if_unchanged(std::move(client), api::resource_of<T>(), changed, std::move(manager),
                              std::move(fields), "status");
}

}  // namespace controllers
