#pragma once
// ControlRole: the controllers, the scheduler and hollow nodes as objects that a process starts and
// stops. The scheduler has its own loop, and the others share one. Used from the main thread.

#include <memory>

#include "controllers/auth/certificates.h"
#include "tools/coxswain/api_role.h"
#include "tools/coxswain/config.h"

namespace tools {

class ControlRole {
  public:
    struct Parts {
        bool controllers = false;
        bool scheduler = false;
        bool hollow_nodes = false;
    };
    // Where the API server is. Without any of these, at --server.
    struct Member {
        ApiRole* api = nullptr;  // of this process
        // Of this process, with `api`; by it members see sooner that one of them has ended.
        StoreRole* store = nullptr;
        RoleChannel* supervisor = nullptr;  // this process is a supervised role
    };
    // What `member` refers to outlives it.
    static base::Result<std::unique_ptr<ControlRole>> start(const Config& config, Parts parts,
                                                            Member member);
    // The errors that start() would return for the controllers' and the scheduler's settings.
    static base::Status check(const Config& config);
    virtual ~ControlRole() = default;
    // Hollow nodes that must not run, or cannot, send this process SIGTERM. This is then the cause.
    virtual base::Status failure() = 0;
    virtual void stop() = 0;
};

// Who signs certificates for the API's users, where a process has the authority's key.
// The authority of --cluster-signing-cert-file, or that of this host's masters; null: there is
// none.
controllers::SignCertificate certificate_signer(const Config& config);

}  // namespace tools
