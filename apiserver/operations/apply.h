#pragma once
// Server-side apply. API loop.

#include <functional>
#include <memory>
#include <string>

#include "apiserver/operations/scale.h"
#include "apiserver/registry/field_managers.h"

namespace apiserver {

struct ApplyRequest {
    const api::ResourceInfo* resource = nullptr;
    std::string subresource;
    std::string namespace_name;
    std::string name;
    Configuration configuration;
};

struct Applied {
    api::ObjectPtr object;
    bool created = false;
};
// Changes the object, or makes it, if `may_create` (asked only then) has nothing against it.
base::Task<Applied> apply_object(Registry& registry, ApplyRequest request,
                                 std::function<base::Task<void>()> may_create,
                                 WriteContext context);

// A Scale that is applied: the replicas become the manager's.
base::Task<api::autoscaling::Scale> apply_scale(Registry& registry, ApplyRequest request,
                                                WriteContext context);

}  // namespace apiserver
