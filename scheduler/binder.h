#pragma once
// Binder: what is written for a pod to get its node once its volumes are bound, in the order of
// upstream's plugins, and taken back when one of them fails. Used on the client's loop.

#include <memory>
#include <string>
#include <vector>

#include "scheduler/claim_writer.h"
#include "scheduler/extenders.h"
#include "scheduler/pod_writer.h"

namespace scheduler {

struct Binding {
    PodInfoPtr pod;
    std::string node;
    std::vector<DeviceGrant> devices;
};

// Whether the pod must wait for drivers after its claims are reserved.
bool has_binding_conditions(const Binding& binding);
// Polls the claims in `objects` until their devices are ready. Fails if a device fails or times
// out, a claim loses its reservation, or `check` fails.
base::Task<void> wait_for_devices(Binding binding, const Objects* objects,
                                  std::function<base::Status()> check);

class Binder {
  public:
    // Both outlive it.
    Binder(std::shared_ptr<api::Client> client, ClaimWriter* claims, Extenders* extenders)
        : pods_(std::move(client)), claims_(claims), extenders_(extenders) {}

    // Calls `wait` after reserving the claims, if they have binding conditions.
    using Wait = std::function<base::Task<void>(const Binding&)>;
    base::Task<void> bind(Binding binding, Wait wait);

  private:
    base::Task<void> prepare(Binding binding, Wait wait);
    base::Task<void> give_node(PodInfoPtr pod, std::string node);
    base::Awaitable<void> take_back(Binding binding);

    PodWriter pods_;
    ClaimWriter* claims_;
    Extenders* extenders_;
};

}  // namespace scheduler
