#pragma once
// The scale of objects: how many replicas are wanted and seen, and what selects them. Pure.

#include <optional>

#include "api/object.h"
#include "api/proto/autoscaling_v1.pb.h"
#include "base/result.h"
#include "api/kinds/table.h"

namespace kinds {

// Of a built-in kind that has spec.replicas.
api::autoscaling::Scale built_in_scale(const api::Message& object);
void set_built_in_replicas(api::Message* object, std::int32_t replicas);
// Of a custom one, where its definition says; an internal error when that leads nowhere.
base::Result<api::autoscaling::Scale> custom_scale(const api::ResourceInfo& resource,
                                                   const api::Message& object);
base::Status set_custom_replicas(const api::ResourceInfo& resource, api::Message* object,
                                 std::int32_t replicas);

// The scale as a meta.k8s.io Table, for `kubectl get --subresource=scale`.
std::string scale_table_json(const api::autoscaling::Scale& scale, const TableOptions& options);

}  // namespace kinds
