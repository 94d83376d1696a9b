#pragma once
// WebhookBackend: sends audit events to a webhook from a thread of its own: in ordered batches, or
// in the blocking modes one by one and concurrently. Lost events are counted in
// apiserver_audit_error_total.

#include <atomic>
#include <deque>
#include <memory>
#include <string>

#include "apiserver/audit/options.h"
#include "apiserver/external/token_bucket.h"
#include "apiserver/external/webhook_client.h"

namespace apiserver::audit {

// The progress of one request's events in a blocking mode. Any thread.
struct Delivery {
    std::atomic<int> pending = 0;
    std::atomic<bool> has_failed = false;  // set before `pending` decreases
};

class WebhookBackend {
  public:
    // Errors name the flag.
    static base::Result<std::unique_ptr<WebhookBackend>> open(const WebhookOptions& options,
                                                              const EgressProxy& proxy);
    // Blocks for a few seconds at most while it sends the remaining events.
    ~WebhookBackend();

    // Queues the JSON of an Event, or drops it if the buffer is full. `delivery` is null in batch
    // mode, and only then. Any thread.
    void add(std::string event, std::shared_ptr<Delivery> delivery);
    const std::string& mode() const { return options_.mode; }

  private:
    struct Queued {
        std::string event;
        base::SteadyTime due;
    };
    explicit WebhookBackend(const WebhookOptions& options);
    void enqueue(std::string event, std::shared_ptr<Delivery> delivery);
    // Truncates the event if necessary. False if it is lost.
    bool admit(std::string* event);
    base::Awaitable<void> send_alone(std::string event, std::shared_ptr<Delivery> delivery);
    // `items` holds `events` events, separated by commas. False if they are lost.
    base::Awaitable<bool> post_events(std::string items, std::size_t events);
    bool is_batch_due() const;
    base::Awaitable<void> send_queued();
    base::Awaitable<void> send_batch();
    base::Awaitable<void> drain();
    void lose(std::size_t events, std::string_view reason);

    const WebhookOptions options_;
    std::atomic<std::size_t> buffered_bytes_ = 0;
    std::atomic<std::uint64_t> losses_ = 0;
    // The members below are used on this loop.
    base::Loop loop_{"audit-webhook"};
    base::TaskGroup tasks_{loop_};
    std::unique_ptr<WebhookClient> client_;
    std::deque<Queued> queue_;
    TokenBucket throttle_;
    std::size_t sending_alone_ = 0;
    bool is_sending_ = false;
    bool is_draining_ = false;
};

}  // namespace apiserver::audit
