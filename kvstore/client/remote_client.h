#pragma once
// RemoteClient: a store in another process, Coxswain's or etcd's, over etcd v3 gRPC. Goes on with
// the next endpoint when one fails. Reads are repeated while nothing answers, writes never once
// they may have arrived. An etcd before 3.5.13 may tell a watch of progress before its events:
// there the watch's first key is written now and then instead.

#include <memory>
#include <vector>

#include "kvstore/client.h"
#include "net/client.h"

namespace kvstore {

struct RemoteClientOptions {
    std::vector<net::Endpoint> endpoints;
    std::optional<net::ClientTls> tls;
    base::Millis timeout{8000};  // of a call
    // If the server turns out to be kine, transactions on several keys are split, and are then not
    // atomic. Renewing or revoking a lease returns NotFound.
    bool allows_kine = false;
};

// Used on `loop`, and destroyed there.
std::shared_ptr<Client> make_remote_client(base::Loop& loop, RemoteClientOptions options);

}  // namespace kvstore
