#pragma once
// HollowCluster: hollow nodes together with their storage driver and their KWOK stages. Lives on
// the given loop; the client belongs to the same loop.

#include <optional>
#include <string>
#include <vector>

#include "simulate/hollow/hollow_nodes.h"
#include "simulate/hollow/hollow_volumes.h"
#include "simulate/hollow/stages/player.h"

namespace tools {

// The stages of all `files`. Errors name the file. Blocking.
base::Result<std::vector<stages::Stage>> read_stage_files(const std::vector<std::string>& files);

class HollowCluster {
  public:
    // Stages for pods or nodes replace the built-in behavior for that kind.
    HollowCluster(base::Loop& loop, const std::shared_ptr<api::Client>& client,
                  HollowNodesOptions options, std::vector<stages::Stage> stages,
                  HollowVolumes::Classes classes = HollowVolumes::Classes::kOwn);

    // As HollowNodes::start().
    base::Status start();
    // Await it before destruction.
    base::Awaitable<void> stop();

  private:
    std::optional<HollowNodes> nodes_;
    HollowVolumes volumes_;
    std::optional<stages::StagePlayer> player_;
};

}  // namespace tools
