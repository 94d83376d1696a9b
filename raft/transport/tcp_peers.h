#pragma once
// TcpPeers: Peers over TCP, with mutual TLS or (loopback, tests) in clear text. Each member dials
// each other one and sends its messages on that connection; snapshots go on connections of their
// own, so that they never stand in a heartbeat's way. Frames: raft/transport/wire.h.
//
// While a connection has a backlog, a copy of each message that may_overtake() goes on a second,
// express connection. That stops if the backlog does not move: heartbeats must not keep a leader
// in office whose entries do not arrive, as behind an MTU black hole.
//
// A snapshot stream whose connection breaks goes on where it was, on a new one, while both
// processes live: the receiver tells how many chunks it has, and the sender keeps those that it was
// not told of, at most 16 MiB.
//
// A connection begins with a Hello from the dialer: cluster, who, to whom. With TLS either side's
// certificate must be signed by the CA. Whatever does not fit (another cluster, garbage, a damaged
// frame) ends that connection with a log line; memory for it stays bounded by one frame, 1 KiB
// before the Hello.
//
// A link that breaks is dialed again, 50 ms later at first, a second at most (5 s where the peer
// accepts and then refuses us), and as soon as the peer dials us. A firewall may forget a
// connection on which nothing is said, and then nobody is told: so each link asks every second
// whether the peer still hears it, and is dialed anew when no answer comes and nothing that was
// sent arrives any more: on a slow line an answer may take a minute. While it is down messages are
// dropped; while it is slow they wait in a bounded queue whose oldest go first.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/loop.h"
#include "net/tls.h"
#include "raft/core/config.h"
#include "raft/core/timeouts.h"
#include "raft/transport/peers.h"

namespace raft {

struct CommittedMembership {
    Index commit;
    Config config;  // in force at `commit`
};

struct TcpPeersOptions {
    std::uint64_t cluster_id = 0;
    NodeId id;
    std::string listen_host = "127.0.0.1";
    std::uint16_t listen_port = 0;             // 0: any free one
    // Optional, and only with https. Peers also try this URL while the registered ones fail, so
    // that a member whose address has changed can hear the leader and register the new one. Such
    // members also pass each other's URLs on, in case the leader has moved too.
    std::string own_url;
    std::optional<net::ServerTls> server_tls;  // with client_auth kRequire
    std::optional<net::ClientTls> client_tls;
    std::size_t max_queue_messages = 4096;
    std::size_t max_queue_bytes = 64U << 20U;
    // See Deadlines. A link on which four pings in a row are not answered is dead.
    base::Millis ping = kDefaultDeadlines.ping;
    base::Millis snapshot_stall = kDefaultDeadlines.snapshot_stall;
    base::Millis snapshot_patience = kDefaultDeadlines.snapshot;
    base::Millis dial = kDefaultDeadlines.dial;
    base::Millis stall = kDefaultDeadlines.stall;
    // Optional. Whether the removal of a member has committed; false for one that is not known yet.
    // Each response to that member's pings then says so.
    std::function<bool(NodeId)> is_removed;
    // Optional. Called for each such response, with the member that has sent it.
    std::function<void(NodeId)> on_removed;
    // Optional. What this member tells one that has no data, and does not know its cluster yet.
    std::function<CommittedMembership()> membership;
};

class TcpPeers final : public Peers {
  public:
    // Binds and listens; what comes is served from start() on.
    static base::Result<std::unique_ptr<TcpPeers>> listen(base::Loop& loop,
                                                          TcpPeersOptions options);
    ~TcpPeers() override;

    std::uint16_t port() const;

    void start(PeerHandler* handler) override;
    void stop() override;
    void set_peers(std::vector<PeerAddress> peers) override;
    void send(Message message) override;
    LinkState link(NodeId peer) const override;
    void send_snapshot(Message head, ChunkSource chunks,
                       base::UniqueFunction<void(base::Status)> done) override;

    // Whether the link to `peer` is up.
    bool connected(NodeId peer) const;

    struct Impl;

  private:
    explicit TcpPeers(std::shared_ptr<Impl> impl);
    std::shared_ptr<Impl> impl_;
};

}  // namespace raft
