#pragma once
// A whole member on a real database, in virtual time, which counts the work that it does.

#include <filesystem>
#include <optional>

#include "base/random.h"
#include "kvstore/node/node.h"
#include "raft/transport/no_peers.h"
#include "test/kvstore/world_time.h"
#include "test/sim/sim_disk.h"

namespace kvstore {

struct Work {
    std::uint64_t comparisons = 0;   // of keys inside LevelDB, on the loop and off it
    std::uint64_t longest_turn = 0;  // the most of them in one turn of the loop
    double cpu_seconds = 0;          // for what LevelDB does not see
};

class MeteredMember {
  public:
    MeteredMember();
    ~MeteredMember();
    MeteredMember(const MeteredMember&) = delete;
    MeteredMember& operator=(const MeteredMember&) = delete;

    Node& node() { return *node_; }
    Machine& machine() { return *machine_; }
    const std::filesystem::path& directory() const { return directory_; }

    // Runs `f` as a turn of the loop.
    void turn(const std::function<void()>& f);
    void run_until(const std::function<bool()>& is_over);
    // Lets some seconds pass, and the scrub end.
    void rest();
    // `ask` gets the callback for a response, which must be no error.
    template <class Response, class Ask>
    Response call(Ask ask) {
        std::optional<base::Result<Response>> out;
        turn([&] { ask([&out](base::Result<Response> response) { out = std::move(response); }); });
        run_until([&] { return out.has_value(); });
        CHECK(out && out->has_value(), "{}", out ? out->error().message : "");
        return std::move(**out);
    }
    // Ends the member. `meanwhile` gets its database, and then only the Machine opens again.
    void reopen(const std::function<void(Database&)>& meanwhile);

    // Since the last call.
    Work take_work();

  private:
    void open_machine();

    const std::filesystem::path directory_ =
        std::filesystem::temp_directory_path() / ("metered-" + base::random_uuid());
    sim::World world_{1};
    WorldTime time_{world_};
    sim::SimDisk disk_{world_};
    raft::NoPeers peers_;
    std::unique_ptr<Machine> machine_;
    std::unique_ptr<Replica> replica_;
    std::unique_ptr<Node> node_;
    std::uint64_t off_loop_ = 0;
    std::uint64_t longest_turn_ = 0;
    Work taken_;
};

}  // namespace kvstore
