#pragma once
// VolumeWriter: carries out a VolumePlan. It reserves PVs by their claimRef and asks for
// provisioning by the annotation selected-node; the PV controller and the provisioners do the rest.
// Used on the client's loop.

#include <functional>
#include <memory>

#include "api/client/client.h"
#include "scheduler/cluster.h"
#include "scheduler/volume_plan.h"

namespace scheduler {

class VolumeWriter {
  public:
    // An object as it is cached, and as it shall be.
    struct Write {
        api::ObjectPtr cached;
        api::ObjectPtr wanted;
    };

    // `cluster` outlives it.
    VolumeWriter(std::shared_ptr<api::Client> client, Cluster* cluster)
        : client_(std::move(client)), cluster_(cluster) {}

    // Puts the changed PVs and PVCs into the cluster, so that the next pod does not get the same
    // PV. Call it in the cycle that made the plan, and pass the result to write().
    std::vector<Write> assume(const VolumePlan& plan, const std::string& node);
    // Each write is conditional on the cached version. On failure, whatever is not written is no
    // longer assumed; the rest stays, as the next attempt will use it.
    base::Task<void> write(std::vector<Write> writes);
    // Returns when the PVCs are bound. Fails if they will not be, after the plan's timeout, or once
    // `check` does.
    base::Task<void> wait(VolumePlan plan, std::string node, std::function<base::Status()> check);

  private:
    std::shared_ptr<api::Client> client_;
    Cluster* cluster_;
};

}  // namespace scheduler
