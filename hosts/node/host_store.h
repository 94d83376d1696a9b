#pragma once
// What commands on a master's host do in the store of its cluster. Blocking; main thread.

#include <functional>

#include "hosts/keys/join.h"
#include "hosts/node/master_host.h"
#include "kvstore/admin/store_call.h"

namespace etcdserverpb {
class MemberListResponse;
}

namespace tools {

// The store, as this host's master. `urls`: where; none: this host's, and of a standby, which
// answers little, the masters' after it.
base::Result<Target> host_target(const MasterHost& host, std::vector<std::string> urls = {});

// Who is in it, as of now: it takes a majority.
base::Result<etcdserverpb::MemberListResponse> members_of(const Target& store);
base::Status remove_member(const Target& store, std::uint64_t id);
// Tells the cluster where this host's master listens to the others.
base::Status update_peer_url(const MasterHost& host);
// Whether the cluster tells its clients where this host's master listens to them; NotFound.
base::Status confirm_client_url(const MasterHost& host);

// A token for `uses` hosts, good for `life`; the answer is what to run on them. `command`: join or
// standby.
base::Result<std::string> make_join_line(const MasterHost& host, int uses,
                                         std::chrono::seconds life, const char* command = "join");
// The address, --token and --ca-hash of such a line.
base::Result<std::string> join_arguments(const MasterHost& host, const std::string& token,
                                         std::chrono::seconds life);

// The keyring in the datastore, which needs a quorum. `urls` is as for host_target().
base::Result<hosts::Keyring> stored_keyring(const MasterHost& host,
                                            std::vector<std::string> urls = {},
                                            base::Millis timeout = base::Millis(5000));

// Changes the keyring in the store, and on this host; the other masters follow. `change` may be
// called again when another master changed it meanwhile. `new_cluster_key`, if set, seals it from
// now on, and `change` must set the handover.
base::Result<hosts::Keyring> change_keyring(
    const MasterHost& host, const std::function<base::Status(hosts::Keyring*)>& change, const std::string& new_cluster_key = {});

}  // namespace tools
