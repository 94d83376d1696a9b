#pragma once
// Waiting for datastore keys to change, without polling. On the loop of the client.

#include "hosts/coordination/requests.h"
#include "kvstore/client.h"

namespace hosts {

// Returns when a key of `keys` has changed after `revision`, or after `timeout`. If the watch
// fails, it returns within a second, so the caller must read the keys again in any case. The only
// error is Cancelled, when the caller's task group stops. `store` outlives the call.
base::Task<void> wait_for_keys(kvstore::Client* store, etcdserverpb::RangeRequest keys,
                               std::int64_t revision, base::Millis timeout);

}  // namespace hosts
