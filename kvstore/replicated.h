#pragma once
// ReplicatedStore: one member of a Raft-replicated store, inside a program. It is the member that
// `coxswain store` runs, with the same data directory, peer protocol and fault model
// (docs/libraries.md).
//
// It has threads of its own. Its methods block, and any thread may call them, except the loops of
// its clients and `on_end`. Read and write through a BlockingClient, or through client().

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"
#include "kvstore/client.h"
#include "kvstore/settings.h"
#include "net/tls_files.h"

namespace kvstore {

struct MemberOptions;
class RunningMember;

struct ReplicatedOptions {
    std::string directory;  // created if it is missing
    std::string name;       // of this member: a key of `peers`
    // Each member's URL by its name, as https://HOST:PORT. All founders of a cluster need the same
    // ones. Once the directory has data, only this member's URL is used.
    std::map<std::string, std::string> peers;
    // Required for https: the CA of all members, and this member's certificate and key. The
    // certificate must be valid for its URL's host, and for servers and clients. Every certificate
    // of that CA has full access.
    net::TlsFiles tls;
    // Allows http URLs with other hosts than loopback. Whoever reaches them has full access.
    bool insecure = false;
    // With an empty directory, it joins `peers` after add_member(), and never founds a cluster.
    bool joins = false;

    std::string listen;  // HOST:PORT for the peers; default: those of its URL
    // Founders with different tokens reject each other.
    std::string cluster_token = "coxswain";
    // Older revisions are compacted. 0 keeps them until a client compacts.
    std::chrono::seconds keep_history{0};
    Settings settings;

    // Set it to serve_etcd_api(), of kvstore/etcd_api.h, to open a port for etcd's clients.
    std::function<base::Status(const ReplicatedOptions&, MemberOptions*)> etcd_api;

    // Optional. Called at most once, on the store's thread, when the member cannot go on. It must
    // not block or call the store. All later calls and all watches fail with the same error:
    //   FailedPrecondition  The member was removed from the cluster.
    //   Aborted             Its data is not the cluster's. Destroy the store and open it again,
    //                       which fetches that.
    std::function<void(const base::Error&)> on_end;
};

class ReplicatedStore {
  public:
    // Returns once the member listens, and waits for no quorum. With an empty directory, it first
    // asks `peers` for their cluster: for up to 2 s, or 30 s with `joins`.
    //   InvalidArgument     It names the option.
    //   Unavailable         The directory or the port is in use, or no peer responds to `joins`.
    //   FailedPrecondition  The member was removed or never added, or the directory is incomplete.
    static base::Result<std::unique_ptr<ReplicatedStore>> open(const ReplicatedOptions& options);
    // Hands over the leadership and stops. The member stays in the cluster. Destroy all clients
    // first.
    ~ReplicatedStore();
    ReplicatedStore(const ReplicatedStore&) = delete;
    ReplicatedStore& operator=(const ReplicatedStore&) = delete;

    // OK once the member knows a leader and has the cluster's data; DeadlineExceeded otherwise.
    // Without this, early calls wait for up to 7 s, and then fail with Unavailable.
    base::Status wait_until_ready(base::Millis timeout);

    // For coroutines on `home`. The store outlives its calls.
    std::shared_ptr<Client> client(base::Loop& home);

    // These have the meaning and the errors of etcd's Cluster service. They need a quorum, and a
    // change that fails with Unavailable may still happen. A member has no name before its start.
    base::Result<std::vector<etcdserverpb::Member>> members();
    // Returns its ID. Then open it with `joins`.
    base::Result<std::uint64_t> add_member(const std::string& peer_url);
    base::Status remove_member(std::uint64_t id);

  private:
    explicit ReplicatedStore(std::unique_ptr<RunningMember> member);
    std::unique_ptr<RunningMember> member_;
};

}  // namespace kvstore
