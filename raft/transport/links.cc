#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "raft/transport/tcp_impl.h"

namespace raft {
namespace {
constexpr base::Millis kFirstBackoff{50};
constexpr base::Millis kMaxBackoff{1000};
constexpr base::Millis kConnectTimeout{3000};
constexpr base::Millis kMaxRefusedBackoff{5000};
constexpr std::chrono::seconds kMaxStall{5};
constexpr int kMostUnanswered = 4;
// A peer that does not want us says so at once.
constexpr int kLooksUntilItWorks = 2;
}  // namespace

using Link = TcpPeers::Impl::Link;

Link::Link(std::shared_ptr<Impl> owner, NodeId peer)
    : owner_(std::move(owner)),
      peer_(peer),
      timer_(owner_->loop),
      sent_bytes_(base::metrics().counter("etcd_network_peer_sent_bytes_total",
                                          "Bytes sent to other members.",
                                          {{"To", fmt::format("{:x}", peer)}})),
      dropped_(base::metrics().counter("etcd_network_peer_sent_failures_total",
                                       "Number of messages to other members that were dropped.",
                                       {{"To", fmt::format("{:x}", peer)}})),
      round_trips_(base::metrics().histogram(
          "etcd_network_peer_round_trip_time_seconds",
          "Round-trip time to other members, in seconds.",
          {0.0001, 0.0002, 0.0004, 0.0008, 0.0016, 0.0032, 0.0064, 0.0128, 0.0256, 0.0512, 0.1024,
           0.2048, 0.4096, 0.8192, 1.6384, 3.2768},
          {{"To", fmt::format("{:x}", peer)}})) {}

void Link::dial() {
    bool secure = false;
    auto endpoint = owner_->endpoint(peer_, attempts_++, &secure);
    if (!endpoint) return down(endpoint.error().message);
    auto tls = owner_->client_context(secure);
    if (secure && !tls)
        return down("the peer URL uses https, but this member has no peer certificate");
    attempt_ = net::connect(owner_->loop, *endpoint, std::move(tls), kConnectTimeout,
                            [weak = weak_from_this()](auto transport) {
                                if (auto self = weak.lock()) self->dialed(std::move(transport));
                            });
}

void Link::dialed(base::Result<std::shared_ptr<net::Transport>> transport) {
    attempt_.reset();
    if (!transport) return down(transport.error().message);
    transport_ = std::move(*transport);
    transport_->set_owner(shared_from_this());
    hello_due_ = true;
    ping_due_ = pings_ = false;
    unanswered_ = looks_ = 0;
    arrived_ = 0;
    pinged_ = {};
    refused_ = true;  // until it proves that it works
    reader_ = {};
    transport_->want_flush();
    timer_.every(owner_->options.ping, [this] { look(); });
}

// Whether the peer is still there: one that is cut off goes without a word.
void Link::look() {
    if (!transport_) return;
    if (++looks_ == kLooksUntilItWorks) works();
    // On a slow line a ping waits behind what was sent before it.
    const std::uint64_t waiting = transport_->bytes_on_their_way();
    const std::uint64_t arrived = transport_->bytes_out() - waiting;
    const bool moves = waiting > 0 && arrived > std::exchange(arrived_, arrived);
    if (moves) return;
    const auto since = transport_->stalled_since();
    if (since && std::chrono::steady_clock::now() - *since > kMaxStall)
        return transport_->end(base::unavailable("the peer is not reading from the connection"));
    if (!pings_) return;
    if (unanswered_++ == kMostUnanswered)
        return transport_->end(base::unavailable("the peer is not responding"));
    ping_due_ = true;
    transport_->want_flush();
}

void Link::works() {
    refused_ = logged_ = false;
    backoff_ = base::Millis{0};
}

void Link::drop_queue() {
    dropped_.add(queue_.size());
    queue_.clear();
    queue_bytes_ = 0;
}

void Link::down(const std::string& why) {
    if (!logged_) LOG_INFO("peers", "cannot connect to peer {:x}: {}", peer_, why);
    logged_ = true;
    transport_.reset();
    drop_queue();
    owner_->report_unreachable(peer_);
    backoff_ = backoff_ == base::Millis{0}
                   ? kFirstBackoff
                   : std::min(2 * backoff_, refused_ ? kMaxRefusedBackoff : kMaxBackoff);
    refused_ = false;
    timer_.after(backoff_, [this] { dial(); });
}

void Link::hurry() {
    if (transport_ || attempt_) return;
    backoff_ = base::Millis{0};
    timer_.cancel();
    dial();
}

void Link::close() {
    timer_.cancel();
    if (attempt_) attempt_->cancel();
    attempt_.reset();
    if (auto transport = std::move(transport_)) transport->abort();
    transport_.reset();
    drop_queue();
}

void Link::send(Message message) {
    const bool waiting = transport_ == nullptr && attempt_ == nullptr;
    if (waiting) return dropped_.add();  // reported already
    queue_bytes_ += message.cost();
    const bool may_wait = message.type == MessageType::kCommit;
    queue_.push_back(std::move(message));
    bool dropped = false;
    while (queue_.size() > owner_->options.max_queue_messages ||
           (queue_bytes_ > owner_->options.max_queue_bytes && queue_.size() > 1)) {
        queue_bytes_ -= queue_.front().cost();
        queue_.pop_front();
        dropped_.add();
        dropped = true;
    }
    if (dropped) owner_->report_unreachable(peer_);
    if (!transport_) return;
    if (!may_wait) return transport_->want_flush();
    // What is committed is about to be applied: answers to clients go first.
    owner_->loop.post([weak = weak_from_this()] {
        const auto self = weak.lock();
        if (self && self->transport_) self->transport_->want_flush();
    });
}

void Link::fill(std::string* out) {
    if (hello_due_) append_frame(out, FrameKind::kHello, owner_->hello(peer_, 0));
    hello_due_ = false;
    if (std::exchange(ping_due_, false)) {
        append_frame(out, FrameKind::kPing, {});
        if (pinged_ == base::SteadyTime()) pinged_ = std::chrono::steady_clock::now();
    }
    const std::size_t start = out->size();
    while (!queue_.empty() && out->size() - start < net::Transport::kBurst) {
        const Message message = std::move(queue_.front());
        queue_.pop_front();
        queue_bytes_ -= message.cost();
        append_message_frame(out, message);
    }
    sent_bytes_.add(out->size() - start);
}

// A member that does not know us yet answers on our own connection.
void Link::on_data(std::string_view bytes) {
    const base::Status status =
        reader_.feed(bytes, kMaxFrame, [this](FrameKind kind, std::string_view body) {
            if (kind == FrameKind::kPong) {
                pings_ = true;
                if (const auto began = std::exchange(pinged_, {}); began != base::SteadyTime())
                    round_trips_.observe(
                        std::chrono::duration<double>(std::chrono::steady_clock::now() - began)
                            .count());
                unanswered_ = 0;
                works();
                return base::Status();
            }
            auto message = kind == FrameKind::kMessage ? decode_message(body) : std::nullopt;
            if (!message || message->from != peer_)
                return base::Status(base::invalid_argument("unexpected frame"));
            if (owner_->handler != nullptr) owner_->handler->on_message(std::move(*message));
            return base::Status();
        });
    if (!status && transport_) transport_->end(status.error());
}

void Link::on_eof() {
    if (transport_) transport_->end(base::unavailable("connection closed"));
}

void Link::on_end(const base::Error& why) {
    timer_.cancel();
    down(why.message);
}

}  // namespace raft
