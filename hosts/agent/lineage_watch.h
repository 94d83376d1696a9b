#pragma once
// LineageWatch: exchanges this member's lineage (hosts/node/lineage.h) once with each peer, and
// periodically with the members of the clusters that its own has replaced, whose disks may return
// to an earlier state.
//
// A member that learns of a later epoch yields only if neither it nor a peer had a quorum when that
// epoch was sealed. It then marks its data directory and ends the process. Otherwise both clusters
// keep serving, and report each other as rivals (hosts/node/rivals.h).
//
// Neither side trusts the other's certificate, because the two clusters may have different CAs by
// now. The seals are the proof. Used and destroyed on one loop.

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "hosts/node/outages.h"
#include "hosts/node/rivals.h"
#include "kvstore/client.h"
#include "net/client.h"
#include "net/server.h"

namespace tools {

class LineageWatch {
  public:
    // All are used on the loop.
    struct Member {
        std::shared_ptr<kvstore::Client> store;
        std::function<std::vector<std::string>()> members;  // their client URLs, standbys included
        std::function<bool()> has_leader;
        // Runs blocking work on another thread, in order, and before the destruction.
        std::function<void(base::UniqueFunction<void()>)> aside;
    };
    LineageWatch(base::Loop& loop, MasterHost host, Member member);

    // Await it before the destruction, after `store` has given up.
    base::Awaitable<void> stop();
    // False until each peer had a moment to respond, and once the member may have to yield. Any
    // thread.
    bool may_serve() const { return has_asked_ && state_ == State::kServing; }

    // For kLineagePath, on any loop that ends before stop(). Unless the caller `is_trusted`, it
    // must show an epoch that is sealed with cluster.key.
    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange, bool is_trusted);

  private:
    enum class State : std::uint8_t { kServing, kAskingPeers, kReplaced };
    struct Sighting {
        Rival rival;
        base::SteadyTime time;
    };

    // Reads the member's lineage and revision, unless it has no data yet.
    base::Awaitable<void> load();
    base::Awaitable<void> begin();
    // Starts to contact each former member, once.
    void contact_former_members();
    base::Awaitable<void> contact(std::string url, bool is_former_member);
    std::set<std::string> peers() const;
    // One exchange. Unimplemented if something else than a member has responded.
    base::Task<LineageMessage> post(std::string url, LineageMessage message, base::Millis timeout);
    base::Awaitable<void> respond(LineageMessage theirs,
                                  base::UniqueFunction<void(net::Response)> resolve);
    // Acts on the epochs of `other` that are later than this member's. False if there is none.
    bool learn(const Lineage& other);
    base::Awaitable<void> yield_to(Lineage other, Epoch successor, bool is_binding);
    // Tells a peer of `other`, and fails if it keeps serving.
    base::Task<void> ask_peer(std::string url, LineageMessage other);
    // Updates the outages, and publishes them and the rivals.
    void tick();

    base::Loop& loop_;
    const MasterHost host_;
    const Member member_;
    std::optional<LineageMessage>
        own_;  // its successor's once it is replaced; nullopt without data
    std::uint64_t cluster_ = 0;
    std::int64_t revision_ = 0;
    Outages outages_;
    std::map<std::string, Sighting> sightings_;  // by the URL that has responded, or by cluster
    std::vector<Outage> saved_outages_;
    std::vector<Rival> saved_rivals_;
    std::atomic<bool> must_save_ = true;
    std::set<std::string> former_;
    std::set<std::string> unasked_;
    std::set<net::HttpClient*> calls_;
    std::atomic<bool> has_asked_ = false;
    std::atomic<State> state_ = State::kServing;
    base::Timer patience_;
    base::Timer ticks_;
    base::TaskGroup tasks_;
};

}  // namespace tools
