#pragma once
// ScaleTargets: the scale of whatever has one, built-in or custom, by a reference as autoscalers
// have it. On the informers' loop.

#include <memory>
#include <string>

#include "api/proto/autoscaling_v1.pb.h"
#include "api/client/informer.h"
#include "api/schema/custom_resource.h"

namespace controllers {

struct ScaleTarget {
    const api::ResourceInfo* resource = nullptr;
    api::autoscaling::Scale scale;
};

class ScaleTargets {
  public:
    // Before the informers start.
    ScaleTargets(std::shared_ptr<api::Client> client, api::Informers& informers);

    // Of that group and kind, in the given version where there is that. InvalidArgument in
    // upstream's words when nothing is.
    base::Result<const api::ResourceInfo*> find(const std::string& api_version,
                                                const std::string& kind) const;
    base::Task<ScaleTarget> get(std::string api_version, std::string kind,
                                std::string namespace_name, std::string name);
    // Takes it for the present one: a Conflict is tried again.
    base::Task<void> set_replicas(ScaleTarget target, std::int32_t replicas);

  private:
    base::Task<ScaleTarget> read(const api::ResourceInfo* resource, std::string namespace_name,
                                 std::string name);

    std::shared_ptr<api::Client> client_;
    api::CustomResources custom_;
};

}  // namespace controllers
