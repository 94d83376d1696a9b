#pragma once
// NodeAgent: the part of the server that coxctl calls from any control-plane node (node_call.h), to
// inspect this node, replace its configuration, restart it, or restore its data. It also follows
// the specification (follower.h), and reconciles the objects that derive from it. Used and
// destroyed on one loop; the work runs on its own threads.

#include <functional>
#include <memory>
#include <string>

#include "kvstore/client.h"
#include "net/server.h"

namespace tools {

class NodeAgent {
  public:
    struct Options {
        std::string directory;  // --host-dir
        std::string snapshot_dir;
        // The first scheduled snapshot after a time; nullopt if there is none. Any thread.
        std::function<std::optional<std::chrono::system_clock::time_point>(
            std::chrono::system_clock::time_point)>
            next_snapshot;
        // As SnapshotUploader::error().
        std::function<std::optional<std::string>()> upload_error;
        std::shared_ptr<kvstore::Client> store;             // of the loop
        std::function<std::vector<std::string>()> members;  // their client URLs; on the loop
        std::function<bool()> has_leader;                   // on the loop
    };
    // Fails if coxctl has not set up the directory.
    static base::Result<std::unique_ptr<NodeAgent>> start(base::Loop& loop, Options options);
    // Waits for the operations in progress.
    virtual ~NodeAgent() = default;

    // Call it before the datastore stops.
    virtual base::Awaitable<void> stop() = 0;
    // As in SpecFollower. Any thread.
    virtual bool may_serve() const = 0;
    virtual void note_started() = 0;

    // For paths below kNodePath.
    virtual base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange) = 0;
    // For kLineagePath on the API port, from a loop that ends before stop().
    virtual base::Awaitable<void> serve_lineage(std::shared_ptr<net::Exchange> exchange) = 0;
};

}  // namespace tools
