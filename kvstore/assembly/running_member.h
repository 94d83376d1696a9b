#pragma once
// RunningMember: one member of a replicated store, assembled from its parts: the identity in its
// data directory, the Raft log and the peer port, the database, and self-repair. The server and
// ReplicatedStore both run it, so they have one fault model (docs/fault-model.md).
//
// It has a loop of its own, the store loop. Call its methods from other threads.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/coro.h"
#include "base/loop.h"
#include "base/result.h"
#include "kvstore/admin/find_identity.h"
#include "kvstore/core/auto_compactor.h"
#include "kvstore/settings.h"
#include "net/http.h"
#include "net/tls.h"

namespace kvstore {

class Node;

// Work that runs on the store loop for as long as the member does, such as its client ports.
class MemberService {
  public:
    virtual ~MemberService() = default;
    // `loop` and `node` are valid until close(). An error fails the member's start.
    virtual base::Status open(base::Loop& loop, Node& node) = 0;
    // Takes no more work, and ends what is under way. The member still replicates.
    virtual base::Awaitable<void> drain() = 0;
    // Releases whatever refers to the node. These two also follow an open() that has failed.
    virtual void close() = 0;
};

// Why a member cannot go on. Its owner must then stop it.
enum class MemberEnd : std::uint8_t {
    kRemoved,       // its removal has committed, so every later start fails
    kNeedsRestart,  // the next start replaces its data with the cluster's
};

enum class Readiness : std::uint8_t { kNoLeader, kCatchingUp, kServing };

struct MemberOptions {
    // With the TLS settings for calls to other members. `peer_tls` and `peer_port_tls` go together.
    tools::IdentityOptions identity;
    net::Endpoint listen_peer;
    std::optional<net::ServerTls> peer_port_tls;
    std::string client_url;  // to publish; empty if the member has no client port
    // Whether it registers `identity.advertise_peer` by itself. Otherwise, an operator does.
    bool updates_peer_url = false;

    Settings settings;
    AutoCompactor::Options auto_compaction;
    std::uint32_t leader_priority = 0;
    bool lease_reads = false;
    bool is_arbiter = false;
    std::optional<std::int64_t> token_ttl_seconds;

    // Opened in this order, and drained and closed in the reverse.
    std::vector<std::shared_ptr<MemberService>> services;
};

class RunningMember {
  public:
    // Locks and recovers the data directory, and listens. It waits for no quorum, but a first start
    // asks the peers for their cluster; see find_identity() for that and for its errors.
    static base::Result<std::unique_ptr<RunningMember>> start(MemberOptions options);
    // Drains the services, hands over the leadership, fails pending calls, and syncs the database.
    ~RunningMember();
    RunningMember(const RunningMember&) = delete;
    RunningMember& operator=(const RunningMember&) = delete;

    // The same, except that loop() stays valid and drops what is posted. Later calls do nothing.
    void stop();

    base::Loop& loop();
    // To be used on loop(), until stop().
    Node& node();

    // kServing once it knows a leader, has the cluster's data, and has published itself.
    Readiness readiness();
    // Calls `f` at most once, on the store loop, even if the member has ended before this call.
    void on_end(std::function<void(MemberEnd)> f);

  private:
    class Impl;
    explicit RunningMember(std::unique_ptr<Impl> impl);
    std::unique_ptr<Impl> impl_;
};

}  // namespace kvstore
