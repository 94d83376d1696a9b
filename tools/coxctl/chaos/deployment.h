#pragma once
// The Deployment that the controllers and the scheduler roll out during a chaos test. It is web, in
// the namespace default. Blocking.

#include "hosts/local/cluster.h"

namespace tools::chaos {

struct Rollout {
    int number = 0;  // the tag of its image
    int replicas = 0;
};

// Creates or changes the Deployment, and does not wait for its pods. Retries for some seconds.
base::Status start_rollout(const Cluster& cluster, Rollout rollout);

// Succeeds if the Deployment's status is complete, and the only pods are its replicas, which run
// the image of `rollout`. Otherwise, the error says what differs.
base::Status check_converged(const Cluster& cluster, Rollout rollout);

}  // namespace tools::chaos
