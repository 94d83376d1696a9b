#pragma once
// ApiRole: an API server as an object that a process starts and stops; it has a loop of its own.
// Used from the main thread.

#include <memory>
#include <string>

#include "api/client/client.h"
#include "hosts/supervisor/role_channel.h"
#include "kvstore/client/remote_client.h"
#include "net/pki.h"
#include "net/server.h"
#include "tools/coxswain/config.h"
#include "tools/coxswain/store_role.h"

namespace tools {

// The EncryptionConfiguration, and on a host the keys in the cluster's keyring.
base::Result<apiserver::encryption::Options> encryption_options(const Config& config);

// For the datastore at --store. InvalidArgument names the flag.
base::Result<kvstore::RemoteClientOptions> remote_store_options(const Config& config);

// What an API server without --kubelet-client-certificate presents to the hollow nodes of its own
// process. It is the same for all calls, and nothing else trusts it. Any thread.
base::Result<net::KeyPair> hollow_kubelet_client();

class ApiRole {
  public:
    // `store`: the one of this process, or null for the one at --store.
    static base::Result<std::unique_ptr<ApiRole>> start(const Config& config, StoreRole* store);
    // The errors that start() would return for the flags and their files, from the same code. It
    // listens nowhere, writes nothing and does not use the datastore.
    static base::Status check(Config config);
    virtual ~ApiRole() = default;
    // In process, acting as `role`, or as its service account `account`. This outlives it.
    virtual std::shared_ptr<api::Client> client(const ElectedRole& role,
                                                std::string_view account) = 0;
    // The same as system:<component> in system:masters.
    virtual std::shared_ptr<api::Client> admin_client(const std::string& component) = 0;
    // For the process of `role`; only where roles are isolated.
    virtual RoleAccess role_access(const ElectedRole& role) const = 0;
    // Whether it has loaded its caches and the bootstrap policy. Any thread but its own loop's.
    virtual bool ready() = 0;
    // Its health checks send clients elsewhere from here on; requests are served as before.
    // `has_peers` is false if no other API server could take them.
    virtual void leave(bool has_peers) = 0;
    // Whether, after leave(), it is still moving clients to other servers.
    virtual bool is_draining() const = 0;
    virtual void stop() = 0;
};

// What an API server offers its load balancers: the PROXY protocol, and the list of backends.

// Applies the --proxy-protocol flags to the API's listener. InvalidArgument names the flag.
base::Status configure_proxy_protocol(const Config& config, net::ServerOptions* http);

// Serves kBackendsPath (hosts/balancer/haproxy_sync.h), on the loop of `store`. The pointers
// outlive the call.
base::Awaitable<void> serve_backends(const Config* config, StoreRole* member,
                                     kvstore::Client* store,
                                     std::shared_ptr<net::Exchange> exchange);

}  // namespace tools
