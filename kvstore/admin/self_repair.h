#pragma once
// SelfRepair: keeps a running member able to return to its cluster's data.
//
// It keeps the files up to date that the next start needs (data_directory.h, known_peers.h). When
// the member's data turns out to differ from its cluster's, it stops the member and requests a
// restart, which saves that data in a snapshot and fetches the leader's. Every start that finds
// such a snapshot raises the DIVERGED alarm. It also requests a restart when the member is founding
// a cluster, and its peers already have one. Store loop only.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/loop.h"
#include "kvstore/admin/known_peers.h"
#include "kvstore/node/hash_check.h"
#include "kvstore/node/node.h"

namespace tools {

// Whether the log holds more than the entry that each founder writes by itself.
bool has_history(const kvstore::Replica& replica);

class SelfRepair {
  public:
    struct Options {
        std::string data_dir;
        std::string peers_file;  // empty: keep none
        std::function<void()> restart;
        // Blocks; see find_identity.h. Called on another thread until the log has a history.
        std::function<bool()> has_founded_in_vain;
    };
    // `node` outlives it.
    SelfRepair(base::Loop& loop, kvstore::Node& node, Options options);

  private:
    void update_soon();
    void update_files();
    void on_diverged();
    void ask_peers_soon();

    kvstore::Node& node_;
    const Options options_;
    kvstore::HashCheck hash_check_;
    base::Timer timer_;
    base::Timer inquiry_timer_;
    std::optional<KnownPeers> written_peers_;
    bool has_failed_to_write_ = false;
    bool is_writing_ = false;
    bool has_diverged_ = false;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace tools
