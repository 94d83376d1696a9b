#pragma once
// Reflector: lists and watches one collection with the requests of client-go's reflector, but keeps
// no objects. It resumes from the last resourceVersion, lists again when that has expired, and
// backs off after errors, which it counts in the fleet's stats. Used on the fleet's loop; destroy
// it before its connection, and not from its own handlers.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "simulate/hollow/wire/connection.h"

namespace tools::wire {

struct ReflectorOptions {
    std::string path;  // with its selectors, and ending in '?' or '&'
    // Gets each listed or changed object, encoded. Without it, list items are not even buffered.
    std::function<void(std::string_view object, bool deleted)> on_object;
    // Runs with false before a list, and with true once on_object has got all of its objects.
    std::function<void(bool complete)> on_list;
    // The server ends each watch after between this long and twice as long.
    std::chrono::seconds min_timeout{300};
    // Stop if the server does not serve this resource to nodes.
    bool is_optional = false;
};

class Reflector final : private Receiver {
  public:
    // Starts at once.
    Reflector(Connection& connection, ReflectorOptions options);
    ~Reflector() override;

    // Forgets its resourceVersion and starts again with a list.
    void restart();
    // From now on, it stops as soon as a watch is established. Handlers may call it.
    void stop_when_watching() { stops_when_watching_ = true; }
    // Returns when the watch is established, or the reflector has stopped or is destroyed.
    base::Awaitable<void> synced();
    // Ends its requests until restart().
    void stop();

  private:
    enum class State : std::uint8_t { kStopped, kPending, kWatching };

    void set_state(State state);
    void list(std::string continue_token = {});
    void watch();
    void retry(const base::Error& error, bool needs_list);
    void on_accepted() override;
    void on_body(std::string_view bytes) override;
    void on_done(base::Status status) override;
    void read_events(std::string_view bytes);
    void finish_page(base::Status status);
    void finish_watch(base::Status status);

    Connection& connection_;
    ReflectorOptions options_;
    std::string continue_token_;  // of the page that is being listed
    std::string version_;         // empty asks for a consistent list
    std::string buffer_;          // the page so far, or an incomplete event
    std::vector<base::UniqueFunction<void(bool)>> waiters_;
    net::Deadlines::Token retry_;
    base::SteadyTime requested_;
    base::SteadyTime failed_;
    int failures_ = 0;
    int repeats_ = 0;  // of the current request
    State state_ = State::kStopped;
    bool is_listing_ = false;
    bool got_event_ = false;
    bool stops_when_watching_ = false;
};

}  // namespace tools::wire
