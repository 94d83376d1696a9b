#pragma once
// FlowControl: protects one API loop from overload. docs/overload.md describes the behavior.
//
//   CPU          Turns shares the loop among priority levels, then flows, by the time they use.
//   Concurrency  Seats bounds the requests in progress, and queues or rejects the others.
//   Memory       MemoryGuard sheds the heaviest user's load when the process nears its limit.
//
// Each API worker has its own, and they share the Limits. base/overload.h says what applies when.

#include <memory>
#include <vector>

#include "apiserver/flow/consumer.h"
#include "apiserver/flow/fan_out.h"
#include "apiserver/flow/memory_guard.h"
#include "apiserver/flow/options.h"
#include "apiserver/flow/priorities.h"
#include "apiserver/flow/request_log.h"
#include "apiserver/flow/seats.h"
#include "base/random.h"
#include "base/shared_cache.h"
#include "net/connection.h"

namespace apiserver {
struct RequestContext;
}

namespace apiserver::flow {

class Ticket;

// The load on one loop.
struct LoadReport {
    std::vector<Load> loads;
    std::size_t connections = 0;
    double busy = 0;  // the thread's share of a core
};

// A count per second, which rises at once and falls a second later. Any thread.
class PerSecond {
  public:
    void add(std::size_t amount) { current_ += amount; }
    void tick() { previous_ = current_.exchange(0); }
    std::size_t rate() const { return std::max(current_, previous_); }

  private:
    std::atomic<std::size_t> current_ = 0;
    std::atomic<std::size_t> previous_ = 0;
};

// What limits a server as a whole, however many workers it has. Any thread.
struct Limits {
    explicit Limits(const Options& settings);
    // Once a second.
    void tick();

    const Options options;
    base::Guarded<Seats> seats;
    base::Guarded<FanOut> fan_out;
    MemoryBudget memory;
    base::SharedCache<std::string> last_tenants{4 << 20};  // by address
    PerSecond large_body_bytes;
};

class FlowControl {
  public:
    // The arguments outlive it.
    FlowControl(base::Loop& loop, CacheSet& caches, Limits& limits);
    ~FlowControl();
    FlowControl(const FlowControl&) = delete;
    FlowControl& operator=(const FlowControl&) = delete;

    // For net::ServerHandlers.
    base::AccountPtr add_connection(std::weak_ptr<net::Connection> connection, bool crowded);
    // Makes the new ticket the current account. The caller must finish() it.
    std::shared_ptr<Ticket> add_request(RequestContext& context);
    void add_watch(Consumer& watch) { watches_.push_back(watch); }

    // A load balancer sends it as the TLS server name of its health checks. May be empty.
    void set_cluster_id(const std::string& id) { cluster_id_ = id; }

    // For shutdown: rejects the requests that wait for seats.
    void reject_waiting();
    // Returns when no work waits for its turn.
    base::Awaitable<void> drain();

    Pressure pressure() const;
    LoadReport report() const;
    // In the order of arrival. They are valid until the caller returns to the loop.
    std::vector<const Ticket*> requests() const;

    // For the consumers.
    const Options& options() const { return limits_.options; }
    Priorities& priorities() { return priorities_; }
    base::Guarded<Seats>::Access seats() { return limits_.seats.lock(); }
    base::Guarded<FanOut>::Access fan_out() { return limits_.fan_out.lock(); }
    void note_large_body(std::size_t bytes) { limits_.large_body_bytes.add(bytes); }
    Ledger& ledger() { return ledger_; }
    MemoryGuard& memory() { return memory_; }
    RequestLog& request_log() { return request_log_; }
    // The parent of the leaves for TLS handshakes from `address`. Addresses are grouped by the
    // tenant that last authenticated from them, so a DaemonSet on every node counts as one client.
    FairQueue::NodePtr handshakes_from(const std::string& address);
    // The leaf for a new connection whose unread ClientHello is a health check's. Otherwise null.
    // If checks waited behind other handshakes, the load balancer would take a busy server for dead
    // and close its connections, which causes more handshakes.
    FairQueue::NodePtr health_check_leaf(net::Connection& connection, const std::string& address);
    void note_address(const std::string& address, const Usage& of);
    // Its node is the parent of the user's leaves.
    Payer connection_payer(std::string_view user);
    // For the requests of the server's own components, until they are classified.
    const Payer& own_payer() const { return own_payer_; }
    // True with the probability of --goaway-chance.
    bool should_rebalance();
    void count_inflight(const RequestInfo& request, std::int64_t change);

  private:
    // apiserver_current_inflight_requests is the highest number within the last second.
    struct Watermark {
        explicit Watermark(const char* kind);
        void publish();

        base::Gauge& gauge;  // the sum over all loops
        std::int64_t current = 0;
        std::int64_t highest = 0;
        std::int64_t published = 0;
    };
    void check_requests();
    void tick();
    void make_room_for_connections();

    base::Loop& loop_;
    Limits& limits_;
    std::shared_ptr<Turns> turns_;
    Consumers requests_;
    Consumers watches_;
    Consumers connections_;
    FairQueue::NodePtr handshakes_;
    FairQueue::NodePtr health_checks_;
    FairQueue::NodePtr input_;
    FairQueue::NodePtr node_input_;
    Priorities priorities_;
    std::string cluster_id_;
    Ledger ledger_;
    Payer own_payer_;
    MemoryGuard memory_;
    RequestLog request_log_;
    Watermark reads_{"readOnly"};
    Watermark writes_{"mutating"};
    base::Random random_{base::entropy64()};

    base::Timer request_timer_;  // runs while there are requests
    bool is_checking_requests_ = false;
    base::Timer tick_timer_;
    // When the ledger's previous and current periods began, and the thread's CPU time then.
    std::array<std::pair<base::SteadyTime, std::chrono::nanoseconds>, 2> periods_;
    base::SteadyTime next_eviction_;
    std::chrono::nanoseconds cpu_time_{0};  // of the thread, at the last tick
    double cores_ = 0;                      // its usage in the second before that
};

}  // namespace apiserver::flow
