#pragma once
// StoreRole: a member of the store as an object that a process starts and stops; it has a loop of
// its own. Used from the main thread.

#include <functional>
#include <memory>
#include <string>

#include "base/loop.h"
#include "kvstore/admin/snapshots.h"
#include "kvstore/client.h"
#include "tools/coxswain/config.h"

namespace tools {

class NodeAgent;

class StoreRole {
  public:
    // Recovers, binds and serves.
    static base::Result<std::unique_ptr<StoreRole>> start(const Config& config);
    // The errors that start() would return for the TLS files of its ports.
    static base::Status check(const Config& config);
    virtual ~StoreRole() = default;
    // For use on `home`. The role outlives it.
    virtual std::shared_ptr<kvstore::Client> client(base::Loop& home) = 0;
    // As this member knows them. For any loop.
    virtual base::Task<etcdserverpb::MemberListResponse> members() = 0;
    // One of them is called, once and on the store's loop, when this member's removal has committed
    // or its process must restart to replace its data, even if that was before this call.
    virtual void on_end(std::function<void()> removed, std::function<void()> restart) = 0;
    // Whether it knows a leader, has the cluster's data, and has published its client URL.
    virtual bool serves() = 0;
    virtual bool has_leader() = 0;
    virtual bool has_peers() = 0;
    // Brings the member's metrics up to date, unless its loop is too busy for that. Any thread.
    virtual void refresh_metrics() = 0;
    // Null unless coxctl manages this node. Valid until stop().
    virtual NodeAgent* agent() = 0;
    // Its health checks send clients elsewhere from here on; requests are served as before.
    virtual void leave() = 0;
    virtual void stop() = 0;
};

// --force-new-cluster: a stopped member becomes the only one of a new cluster. It keeps its data
// and its whole log, whose last entries a lost leader may have acknowledged. The cluster gets a new
// ID, so former members that return are rejected. Blocking; before the datastore opens.

// `member` has the directory, the name, the token and the peer URL. The old data stays in the
// directory as the snapshot forced-TIME.db. After a crash, the directory has the old cluster or the
// new one. Later calls only log a warning until forget_forced_cluster(), so that a flag that was
// left behind cannot split the cluster. FailedPrecondition if the directory has no data.
base::Status force_new_cluster(RestoreRequest member);

// For each start without the flag.
base::Status forget_forced_cluster(const std::string& data_dir);

}  // namespace tools
