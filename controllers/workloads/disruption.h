#pragma once
// The disruption controller: keeps the status of PodDisruptionBudgets, by which pods/eviction
// decides whether a pod may go, and takes back the mark of an eviction that did not come. What a
// status says is computed by the pure functions here.

#include <memory>
#include <optional>
#include <vector>

#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/client/controller.h"
#include "api/client/events.h"
#include "controllers/pod_util.h"

namespace controllers {

// How long the deletion of a pod may take after its eviction was allowed.
inline constexpr std::chrono::minutes kDisruptionTimeout{2};

// Whether the budget needs to know what the controllers of its pods want.
bool needs_scale(const api::policy::PodDisruptionBudget& budget);

struct DisruptionStatus {
    api::policy::PodDisruptionBudgetStatus status;
    // When the next entry of disruptedPods lapses.
    std::optional<WallTime> again;
    // Whose eviction was allowed, and did not come.
    std::vector<api::Ptr<api::core::Pod>> not_deleted;
};
// `pods` are those that the budget selects. `expected`: the sum of their controllers' scales; not
// read unless needs_scale(). InvalidArgument for a percentage that is none.
base::Result<DisruptionStatus> disruption_status(const api::policy::PodDisruptionBudget& budget,
                                                 const std::vector<api::Ptr<api::core::Pod>>& pods,
                                                 std::int32_t expected, WallTime now);

std::unique_ptr<api::Controller> make_disruption(base::Loop& loop,
                                                 std::shared_ptr<api::Client> client,
                                                 api::Informers& informers,
                                                 api::EventRecorder& events);

}  // namespace controllers
