#pragma once
// RoleSupervisor: runs the controllers and the scheduler of `coxswain server` in a process each, so
// that their crash or hang costs neither the API server nor the store. It logs what a failed role
// was working on, releases the role's Lease so that another member takes over, and restarts the
// role with exponential back-off. It has a loop of its own; used from the main thread.

#include <memory>
#include <string>
#include <vector>

#include "tools/coxswain/api_role.h"
#include "tools/coxswain/config.h"

namespace tools {

class RoleSupervisor {
  public:
    // `argv`: this process's command line, which the roles get too. `api` and `store` outlive it.
    // InvalidArgument for a configuration that the roles would reject.
    static base::Result<std::unique_ptr<RoleSupervisor>> start(const Config& config,
                                                               std::vector<std::string> argv,
                                                               ApiRole& api, StoreRole& store);
    ~RoleSupervisor();
    // Lets the roles release their Leases, and kills those that do not exit in time.
    void stop();

  private:
    struct Impl;
    explicit RoleSupervisor(std::unique_ptr<Impl> impl);
    std::unique_ptr<Impl> impl_;
};

}  // namespace tools
