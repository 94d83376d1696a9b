#pragma once
// RoleSupervisor: runs the controllers and the scheduler of `coxswain server` in a process each, so
// that their crash or hang costs neither the API server nor the store. It logs what a failed role
// was working on, releases the role's Lease so that another member takes over, and restarts the
// role with exponential back-off. It has a loop of its own; used from the main thread.

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "api/client/client.h"
#include "hosts/supervisor/role_channel.h"
#include "kvstore/client.h"

namespace tools {

class RoleSupervisor {
  public:
    // What the functions refer to must outlive the supervisor. They are called on its loop, except
    // `api_client`.
    struct Options {
        std::string member;
        std::chrono::seconds lease_duration{0};  // of the roles' leader election
        std::vector<std::string> argv;  // this process's command line, which the roles get too
        std::function<bool()> api_ready;
        std::function<RoleAccess(const ElectedRole&)> role_access;
        std::function<std::shared_ptr<api::Client>(const ElectedRole&)> api_client;
        std::function<std::shared_ptr<kvstore::Client>(base::Loop&)> store_client;
    };
    static std::unique_ptr<RoleSupervisor> start(Options options);
    virtual ~RoleSupervisor() = default;
    // Lets the roles release their Leases, and kills those that do not exit in time.
    virtual void stop() = 0;
};

}  // namespace tools
