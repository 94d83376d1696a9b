#include "controllers/workloads/owner_scale.h"

#include <algorithm>

#include "api/proto/apps_v1.pb.h"
#include "api/proto/autoscaling_v1.pb.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/status.h"
#include "controllers/custom_resources.h"
#include "api/kinds/kind_rules.h"

namespace controllers {
namespace {

using api::apps::Deployment;
using api::apps::ReplicaSet;
using api::apps::StatefulSet;
using api::core::ReplicationController;

}  // namespace

OwnerScales::OwnerScales(std::shared_ptr<api::Client> client, api::Informers& informers)
    : client_(std::move(client)),
      cached_{&informers.of<ReplicaSet>(), &informers.of<Deployment>(),
              &informers.of<StatefulSet>(), &informers.of<ReplicationController>()} {
    follow(informers.of<api::apiextensions::CustomResourceDefinition>(), &custom_);
}

const api::ResourceInfo* OwnerScales::resource_of_owner(
    const api::meta::OwnerReference& owner) const {
    // Owner references written by old releases name API versions that are not served.
    if (owner.apiversion().starts_with("apps/") || owner.apiversion().starts_with("extensions/"))
        return api::find_kind("apps/v1", owner.kind());
    if (const auto* built_in = api::find_kind(owner.apiversion(), owner.kind())) return built_in;
    for (const auto* resource : custom_.all())
        if (resource->kind == owner.kind() && resource->api_version() == owner.apiversion())
            return resource;
    return nullptr;
}

base::Task<api::ObjectPtr> OwnerScales::find(const api::ResourceInfo* resource,
                                             api::meta::OwnerReference owner,
                                             std::string namespace_name) {
    api::ObjectPtr found;
    bool is_cached = false;
    for (const auto* informer : cached_) {
        if (&informer->resource() != resource) continue;
        is_cached = true;
        found = informer->get(api::key_of(namespace_name, owner.name()));
    }
    if (found == nullptr || api::meta_of(*found).uid() != owner.uid()) {
        // Of other kinds, the disruption controller may read the scale only.
        auto read = is_cached ? client_->get(*resource, namespace_name, owner.name())
                              : client_->get_scale(*resource, namespace_name, owner.name());
        CO_TRY(found, co_await std::move(read));
    }
    if (api::meta_of(*found).uid() != owner.uid())
        co_return api::not_found(resource->qualified(), owner.name());
    co_return found;
}

base::Task<OwnerScale> OwnerScales::of(api::meta::OwnerReference owner,
                                       std::string namespace_name) {
    const auto* resource = resource_of_owner(owner);
    if (resource == nullptr)
        co_return base::invalid_argument("no matches for kind \"" + owner.kind() +
                                         "\" in version \"" + owner.apiversion() + "\"");
    if (resource->subresource("scale") == nullptr)
        co_return base::invalid_argument(resource->qualified() +
                                         " does not implement the scale subresource");
    CO_TRY(const auto object, co_await find(resource, owner, namespace_name));
    const bool is_cached = std::ranges::any_of(cached_, [&](const auto* informer) {
        return informer->get(api::key_of(*object)) == object;
    });
    const auto* type = object->GetDescriptor();
    if (type == ReplicaSet::descriptor()) {
        const auto* above = api::controller_of(*object);
        if (above != nullptr && resource_of_owner(*above) == &api::resource_of<Deployment>()) {
            auto scale = co_await of(*above, namespace_name);
            if (scale && !is_cached) scale->is_cached = false;
            // A ReplicaSet that has outlived its Deployment counts with its own scale.
            if (scale || !api::is_not_found(scale.error())) co_return scale;
        }
    }
    OwnerScale out;
    out.uid = owner.uid();
    out.is_cached = is_cached;
    if (type == api::autoscaling::Scale::descriptor()) {
        out.replicas = api::as<api::autoscaling::Scale>(*object).spec().replicas();
        co_return out;
    }
    CO_TRY(const auto scale, kinds::rules_of(*resource).scale(*resource, *object));
    out.replicas = scale.spec().replicas();
    co_return out;
}

}  // namespace controllers
