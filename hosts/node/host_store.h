#pragma once
// What commands on a master's host do in the store of its cluster. Blocking; main thread.

#include <algorithm>
#include <functional>

#include "hosts/coordination/requests.h"
#include "hosts/keys/join.h"
#include "hosts/node/lineage.h"
#include "hosts/node/node_call.h"
#include "hosts/system/retry.h"
#include "kvstore/errors.h"

namespace tools {

// The store, as this host's master. `urls`: where; none: this host's, and of a standby, which
// answers little, the masters' after it.
base::Result<Target> host_target(const MasterHost& host, std::vector<std::string> urls = {});

// The members of a datastore, in the order in which it lists them.
struct Membership {
    // Implicit, because it is the same list.
    Membership(const etcdserverpb::MemberListResponse& list);

    // By its name or its ID in hex. Null if there is none.
    const ClusterNode* find(std::string_view name_or_id) const;
    // The first one whose `field` is `value`, or null.
    template <class Field>
    const ClusterNode* find(Field ClusterNode::*field, const Field& value) const {
        const auto found = std::ranges::find(nodes, value, field);
        return found == nodes.end() ? nullptr : &*found;
    }

    std::uint64_t cluster_id = 0;
    std::uint64_t responder = 0;  // the member that has returned the list
    std::vector<ClusterNode> nodes;
};

// As the member that responds knows them, which needs no quorum.
base::Result<Membership> known_members(const Target& store);
// By a linearizable read, which needs a quorum.
base::Result<Membership> current_members(const Target& store);

// Repeats the call for up to `patience`, while the datastore returns `transient`.
template <class Request>
auto call_despite(const base::Error& transient, base::Millis patience, const Target& store,
                  const Request& request) {
    return retry_for(
        patience, [&] { return store.call(request); },
        [&](const base::Error& error) { return kvstore::errors::is(error, transient); });
}

base::Status remove_member(const Target& store, std::uint64_t id);
// Whether a quorum of the other voters lists no member with this host's name or address.
bool was_removed(const MasterHost& host);
// NotFound until the cluster lists this host's member at its current URLs.
base::Status confirm_address(const MasterHost& host);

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

struct StoredLineage : Lineage {
    std::string cluster;            // as cluster_text()
    std::int64_t revision = 0;      // the cluster's
    std::int64_t mod_revision = 0;  // the key's; 0 if there is none
};
// The lineage in the datastore, which needs a quorum.
base::Result<StoredLineage> stored_lineage(const Target& store);

// Changes the keyring in the store, and on this host; the other masters follow. `change` may be
// called again when another master changed it meanwhile. `new_cluster_key`, if set, seals it from
// now on, and `change` must set the handover.
base::Result<hosts::Keyring> change_keyring(
    const MasterHost& host, const std::function<base::Status(hosts::Keyring*)>& change, const std::string& new_cluster_key = {});

}  // namespace tools
