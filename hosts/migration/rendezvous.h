#pragma once
// How the commands on all control-plane nodes agree to leave a datastore, through that datastore.
// Each announces itself under a short lease. Once all are ready, one of them stores the decision,
// which is final, and each raises the fence (hosts/coordination/fence.h). Blocking; main thread.

#include <functional>
#include <map>
#include <string>

#include "kvstore/admin/key_calls.h"

namespace tools {

inline constexpr const char* kMigrationPrefix = "/coxswain/migration/";

// Returns once every member of a restored cluster has started, and so has its copy of the data.
// Meanwhile it names the others, on which `command` has to run.
base::Status wait_for_all_members(const Target& store, const std::string& command);

class Rendezvous {
  public:
    // A node's place in the datastore that it moves to.
    struct Place {
        std::string name;
        std::string peer_url;
        std::string client_url;
        bool operator==(const Place&) const = default;
    };
    // By the ID of the node's member in the datastore that it leaves.
    using Places = std::map<std::string, Place>;

    // `member` is this node's own member, and outlives the result.
    static base::Result<Rendezvous> open(StoreSession& member, std::string command);

    // Empty while there is none.
    base::Result<Places> decision() const;
    enum class Stage : std::uint8_t { kPresent, kReady };
    // Waits without a deadline until all nodes have reached `stage`, and returns their places. For
    // kReady, they are the decision. Gives up if `check` fails.
    base::Result<Places> wait(const Place& own, Stage stage,
                              const std::function<base::Status()>& check = nullptr) const;
    // Only after the decision. Returns the last revision, once this node's member is fenced.
    base::Result<std::int64_t> fence() const;
    // Prevents a decision until this node calls wait() again. False if it is too late.
    base::Result<bool> withdraw() const;

  private:
    Rendezvous(StoreSession& member, std::string command)
        : member_(member), command_(std::move(command)) {}
    base::Status announce(const Place& own, bool is_ready) const;
    // The result of wait(), or else the names of the members that are missing.
    base::Result<Places> poll(bool is_ready, std::string* missing) const;

    StoreSession& member_;
    std::string command_;
    std::string id_;
    std::string prefix_;
};

}  // namespace tools
