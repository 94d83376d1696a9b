#pragma once
// StandIns: replaces each pod whose controller does not run, such as an operator's, with a copy.
// As for a StatefulSet, the copy has the same name, and waits until the pod is gone. The copy of a
// ReplicaSet's or a Job's pod gets a new name, and does not wait.

#include <set>

#include "simulate/world.h"

namespace simulate {

class StandIns {
  public:
    // `world` has no pods yet, and stops before this is destroyed.
    explicit StandIns(World& world);

  private:
    void on_pod(const Pod& pod, bool exists);
    base::Awaitable<void> create(std::shared_ptr<Pod> pod);

    World& world_;
    std::set<std::string> unreplaced_;  // UIDs
};

}  // namespace simulate
