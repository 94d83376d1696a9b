#pragma once
// LineageWatch: exchanges this member's lineage (hosts/node/lineage.h) once with each peer, and
// periodically with the members of the clusters that its own has replaced, whose disks may return
// to an earlier state. A member that learns of a later epoch marks its data directory, tells its
// peers, and ends the process.
//
// Neither side trusts the other's certificate, because the two clusters may have different CAs by
// now. The seal of an epoch is the proof. Used and destroyed on one loop.

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <set>

#include "hosts/node/lineage.h"
#include "hosts/node/master_host.h"
#include "kvstore/client.h"
#include "net/client.h"
#include "net/server.h"

namespace tools {

// A POST to the client port. Both bodies are a Lineage.
inline constexpr std::string_view kLineagePath = "/coxswain/v1/node/lineage";

class LineageWatch {
  public:
    // The client URLs of all members, standbys included, as this member knows them.
    using Members = std::function<std::vector<std::string>()>;
    // `store` is the member's own. It and `members` are used on `loop`.
    LineageWatch(base::Loop& loop, MasterHost host, std::shared_ptr<kvstore::Client> store,
                 Members members);

    // Await it before the destruction, after `store` has given up.
    base::Awaitable<void> stop();
    // False until each peer had a moment to respond, and once the cluster is replaced. Any thread.
    bool may_serve() const { return has_asked_ && !is_replaced_; }

    // For kLineagePath.
    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange);

  private:
    // Reads the member's lineage and revision, unless it has no data yet.
    base::Awaitable<void> load();
    base::Awaitable<void> begin();
    base::Awaitable<void> contact(std::string url, bool is_former_member);
    std::set<std::string> peers() const;
    // One exchange. Unimplemented if something else than a member of this release has responded.
    base::Task<void> exchange_with(std::string url, base::Millis timeout);
    void learn(const Lineage& other);
    base::Awaitable<void> step_down(Epoch successor);

    base::Loop& loop_;
    const MasterHost host_;
    std::shared_ptr<kvstore::Client> store_;
    Members members_;
    std::optional<Lineage> latest_;  // its own, or its successor's; nullopt while it has no data
    std::uint64_t cluster_ = 0;
    std::int64_t revision_ = 0;
    std::set<std::string> unasked_;
    std::set<net::HttpClient*> calls_;
    std::atomic<bool> has_asked_ = false;
    std::atomic<bool> is_replaced_ = false;
    base::Timer patience_;
    base::TaskGroup tasks_;
};

}  // namespace tools
