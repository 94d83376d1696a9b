#include "apiserver/audit/webhook_backend.h"

#include <bit>

#include "api/codec/server_json.h"
#include "base/blocking.h"
#include "base/clock.h"
#include "base/conditions.h"
#include "base/log.h"
#include "base/metrics.h"

namespace apiserver::audit {
namespace {

constexpr std::size_t kMaxBufferedBytes = std::size_t{64} << 20;
constexpr int kBatchAttempts = 5;
constexpr base::Millis kBatchTimeout{30'000};
constexpr base::Millis kDrainTimeout{3'000};
constexpr base::Millis kQueuePoll{50};
constexpr std::string_view kEventListStart =
    R"({"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[)";

void settle_delivery(Delivery* delivery, bool is_sent) {
    if (delivery == nullptr) return;
    if (!is_sent) delivery->has_failed = true;
    --delivery->pending;
}

base::Counter& webhook_errors() {
    static auto& counter = base::metrics().counter(
        "apiserver_audit_error_total", "Number of audit events that could not be written.",
        {{"plugin", "webhook"}});
    return counter;
}

std::string without_bodies(const std::string& event) {
    auto parsed = api::parse_server_json(event);
    if (!parsed) return event;
    auto& object = parsed->as_object();
    object.erase("requestObject");
    object.erase("responseObject");
    object.emplace("annotations", boost::json::object());
    object["annotations"].as_object()["audit.k8s.io/truncated"] = "true";
    return api::json_text(object);
}

}  // namespace

WebhookBackend::WebhookBackend(const WebhookOptions& options)
    : options_(options), throttle_(options.batches_per_second, options.burst) {
    webhook_errors();  // an alert on its increase has to see it at 0
    loop_.start();
}

base::Result<std::unique_ptr<WebhookBackend>> WebhookBackend::open(const WebhookOptions& options,
                                                                   const EgressProxy& proxy) {
    std::unique_ptr<WebhookBackend> out(new WebhookBackend(options));
    base::Result<std::unique_ptr<WebhookClient>> client = nullptr;
    out->loop_.run_and_wait(
        [&] { client = WebhookClient::open(out->loop_, options.kubeconfig, proxy); });
    if (!client) return client.error().with_context("--audit-webhook-config-file");
    out->client_ = std::move(*client);
    return out;
}

WebhookBackend::~WebhookBackend() {
    base::run_on(loop_, [this] { return drain(); });
    loop_.stop();
    loop_.join();
}

base::Awaitable<void> WebhookBackend::drain() {
    is_draining_ = true;
    base::Timer deadline(loop_);
    deadline.after(kDrainTimeout, [this] { client_->close(); });
    while (is_sending_ || sending_alone_ > 0)
        (void)co_await base::sleep_for(kQueuePoll);
    deadline.cancel();
    co_await tasks_.stop();
    client_.reset();
}

void WebhookBackend::add(std::string event, std::shared_ptr<Delivery> delivery) {
    if (delivery) ++delivery->pending;
    if (buffered_bytes_ > kMaxBufferedBytes) {
        lose(1, "the buffer is full");
        return settle_delivery(delivery.get(), false);
    }
    buffered_bytes_ += event.size();
    loop_.post([this, event = std::move(event), delivery = std::move(delivery)]() mutable {
        enqueue(std::move(event), std::move(delivery));
    });
}

bool WebhookBackend::admit(std::string* event) {
    const auto is_too_large = [&] {
        return options_.truncate && event->size() > options_.max_event_bytes;
    };
    if (queue_.size() + sending_alone_ >= options_.buffer_events) {
        lose(1, "the buffer is full");
        return false;
    }
    if (is_too_large()) *event = without_bodies(*event);
    if (is_too_large()) lose(1, "an event exceeds --audit-webhook-truncate-max-event-size");
    return !is_too_large();
}

void WebhookBackend::enqueue(std::string event, std::shared_ptr<Delivery> delivery) {
    buffered_bytes_ -= event.size();
    if (!admit(&event)) return settle_delivery(delivery.get(), false);
    buffered_bytes_ += event.size();
    if (delivery) {
        ++sending_alone_;
        return tasks_.spawn("audit event", send_alone(std::move(event), std::move(delivery)));
    }
    queue_.push_back({std::move(event), base::steady_now() + options_.max_wait});
    if (!std::exchange(is_sending_, true)) tasks_.spawn("audit batches", send_queued());
}

base::Awaitable<void> WebhookBackend::send_alone(std::string event,
                                                 std::shared_ptr<Delivery> delivery) {
    const std::size_t bytes = event.size();
    const bool is_sent = co_await post_events(std::move(event), 1);
    buffered_bytes_ -= bytes;
    --sending_alone_;
    settle_delivery(delivery.get(), is_sent);
}

bool WebhookBackend::is_batch_due() const {
    return queue_.size() >= std::min(options_.batch_events, options_.buffer_events / 2) ||
           buffered_bytes_ > kMaxBufferedBytes / 4 || queue_.front().due <= base::steady_now();
}

base::Awaitable<void> WebhookBackend::send_queued() {
    while (!queue_.empty()) {
        if (is_draining_ ||
            (is_batch_due() && (!options_.throttle || throttle_.take(base::steady_now()))))
            co_await send_batch();
        else
            (void)co_await base::sleep_for(kQueuePoll);
    }
    is_sending_ = false;
}

base::Awaitable<void> WebhookBackend::send_batch() {
    std::string list;
    std::size_t events = 0;
    for (; !queue_.empty() && events < options_.batch_events; ++events, queue_.pop_front()) {
        const std::string& event = queue_.front().event;
        if (events > 0 && options_.truncate &&
            kEventListStart.size() + list.size() + event.size() > options_.max_batch_bytes)
            break;
        list.append(events > 0 ? "," : "").append(event);
        buffered_bytes_ -= event.size();
    }
    co_await post_events(std::move(list), events);
}

base::Awaitable<bool> WebhookBackend::post_events(std::string items, std::size_t events) {
    const auto body = net::share(std::move(items.insert(0, kEventListStart)) + "]}");
    base::Retry retry({.first = options_.initial_backoff, .growth_percent = 150},
                      options_.mode == "batch" ? base::ConditionType::kAuditWebhook
                                               : base::ConditionType::kBlockingAuditWebhook);
    for (int attempt = 1;; ++attempt) {
        const auto sent = co_await client_->post(body, kBatchTimeout);
        if (sent) {
            retry.succeeded();
            co_return true;
        }
        const base::Millis pause = retry.failed(sent.error().message);
        // A batch that the webhook rejects must not hold up the others.
        if (attempt == kBatchAttempts || is_draining_ ||
            sent.error().code == base::Code::kInvalidArgument) {
            lose(events, sent.error().message);
            co_return false;
        }
        for (base::Millis waited{0}; waited < pause && !is_draining_; waited += kQueuePoll)
            (void)co_await base::sleep_for(kQueuePoll);
    }
}

void WebhookBackend::lose(std::size_t events, std::string_view reason) {
    webhook_errors().add(events);
    if (std::has_single_bit(++losses_))
        LOG_ERROR("audit", "{} audit events have not reached the webhook so far: {}",
                  webhook_errors().value(), reason);
}

}  // namespace apiserver::audit
