#pragma once
// …/scale: how many replicas a workload has, whatever its kind. API loop.

#include <functional>
#include <string>

#include "api/codec/json.h"
#include "api/proto/autoscaling_v1.pb.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

inline const api::TypeMeta kScaleType{"autoscaling/v1", "Scale"};

// The object that scales; it outlives no request.
struct ScaleOf {
    const api::ResourceInfo* resource = nullptr;
    std::string namespace_name;
    std::string name;
};

base::Task<api::autoscaling::Scale> get_scale(Registry& registry, ScaleOf of);

// What shall stand in place of `current`. May be called again.
using ScaleChange =
    std::function<base::Result<api::autoscaling::Scale>(const api::autoscaling::Scale& current)>;
base::Task<api::autoscaling::Scale> change_scale(Registry& registry, ScaleOf of, ScaleChange change,
                                                 WriteContext context);

}  // namespace apiserver
