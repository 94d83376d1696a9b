#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <sstream>

#include "base/log.h"
#include "raft/transport/tcp_impl.h"

namespace raft {
namespace {
constexpr base::Millis kFirstBackoff{50};
constexpr base::Millis kMaxBackoff{1000};
constexpr base::Millis kMaxRefusedBackoff{5000};
constexpr int kMostUnanswered = 4;
// A peer that does not want us says so at once.
constexpr int kLooksUntilItWorks = 2;
// An express connection carries only copies, so its loss is less urgent.
constexpr int kExpressPingFactor = 10;
// The shortest of them counts, because a ping also waits for a backlog or a busy peer.
constexpr std::size_t kRoundTripSamples = 3;
// About TCP's initial window: more takes another round trip.
constexpr std::uint64_t kBacklogBytes = 16 << 10;
// Linux's shortest retransmission timeout, and a little more.
constexpr base::Millis kRetransmission{250};
}  // namespace

using Link = TcpPeers::Impl::Link;

Link::Link(std::shared_ptr<Impl> owner, NodeId peer, bool is_express)
    : owner_(std::move(owner)),
      peer_(peer),
      is_express_(is_express),
      timer_(owner_->loop),
      retry_({kFirstBackoff, kMaxRefusedBackoff}),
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
    attempt_ = net::connect(owner_->loop, *endpoint, std::move(tls), owner_->options.dial,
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
    arrived_ = delivered_ = 0;
    pinged_ = std::chrono::steady_clock::now();  // the Hello is answered like a ping
    refused_ = true;  // until it proves that it works
    reader_ = {};
    transport_->want_flush();
    timer_.every(owner_->options.ping * (is_express_ ? kExpressPingFactor : 1),
                 [this] { look(); });
}

// Whether the peer is still there: one that is cut off goes without a word.
void Link::look() {
    if (!transport_) return;
    if (++looks_ == kLooksUntilItWorks) works();
    // On a slow line a ping waits behind what was sent before it.
    const std::uint64_t waiting = transport_->bytes_on_their_way();
    const std::uint64_t arrived = transport_->bytes_out() - waiting;
    const bool moves = waiting > 0 && arrived > std::exchange(arrived_, arrived);
    if (moves && waiting > kBacklogBytes) {
        unanswered_ = 0;
        return;
    }
    const auto since = transport_->stalled_since();
    if (!moves && since && std::chrono::steady_clock::now() - *since > owner_->options.stall)
        return transport_->end(base::unavailable("the peer is not reading from the connection"));
    if (!pings_) return;
    if (!moves && unanswered_++ == kMostUnanswered)
        return transport_->end(base::unavailable("the peer is not responding"));
    ping_due_ = true;
    transport_->want_flush();
}

void Link::works() {
    refused_ = logged_ = false;
    retry_.start_over();
}

LinkState Link::state() const {
    if (!transport_ || recent_round_trips_.empty()) return {};
    return {std::ranges::min(recent_round_trips_)};
}

bool Link::has_moving_backlog() {
    const auto now = std::chrono::steady_clock::now();
    const std::uint64_t total = transport_->bytes_out() + transport_->unsent_bytes() + queue_bytes_;
    const std::uint64_t before = delivered_;
    // Most calls need no system call.
    if (total - delivered_ > kBacklogBytes)
        delivered_ = transport_->bytes_out() - transport_->bytes_on_their_way();
    const bool has_backlog = total - delivered_ > kBacklogBytes;
    if (!has_backlog || delivered_ != before) moved_at_ = now;
    return has_backlog && now - moved_at_ < kRetransmission + 3 * state().round_trip;
}

void Link::drop_queue() {
    if (express_) std::exchange(express_, nullptr)->close();
    dropped_.add(queue_.size());
    queue_.clear();
    queue_bytes_ = 0;
}

void Link::down(const std::string& why) {
    if (!logged_ && !is_express_) LOG_INFO("peers", "cannot connect to peer {:x}: {}", peer_, why);
    logged_ = true;
    transport_.reset();
    drop_queue();
    if (!is_express_) owner_->report_unreachable(peer_);
    const base::Millis pause = retry_.next_pause(refused_ ? kMaxRefusedBackoff : kMaxBackoff);
    refused_ = false;
    timer_.after(pause, [this] { dial(); });
}

void Link::hurry() {
    if (transport_ || attempt_) return;
    retry_.start_over();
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
    if (express_ && express_->up() && may_overtake(message.type) && has_moving_backlog())
        express_->send(message);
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
    if (dropped && !is_express_) owner_->report_unreachable(peer_);
    if (!transport_) return;
    if (!may_wait) return transport_->want_flush();
    // What is committed is about to be applied: answers to clients go first.
    owner_->loop.post([weak = weak_from_this()] {
        const auto self = weak.lock();
        if (self && self->transport_) self->transport_->want_flush();
    });
}

void Link::fill(std::string* out) {
    if (hello_due_) append_frame(out, FrameKind::kHello, owner_->hello(peer_, 0, is_express_));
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

void Link::on_pong(std::string_view version) {
    pings_ = true;
    unanswered_ = 0;
    works();
    std::istringstream words(std::string(version.substr(std::min(version.find(' '), version.size()))));
    std::uint64_t id = 0;
    for (std::string url; words >> std::hex >> id >> url;)
        owner_->add_hint(NodeId(id), peer_, url);
    if (version.ends_with(kPongRemoved) && owner_->options.on_removed)
        owner_->options.on_removed(peer_);
    if (is_express_ || !transport_) return;
    if (const auto began = std::exchange(pinged_, {}); began != base::SteadyTime()) {
        const auto took = std::chrono::steady_clock::now() - began;
        round_trips_.observe(std::chrono::duration<double>(took).count());
        recent_round_trips_.push_back(std::chrono::duration_cast<base::Millis>(took));
        if (recent_round_trips_.size() > kRoundTripSamples) recent_round_trips_.pop_front();
    }
    if (express_) return;
    express_ = std::make_shared<Link>(owner_, peer_, true);
    express_->start();
}

// A member that does not know us yet answers on our own connection.
void Link::on_data(std::string_view bytes) {
    const base::Status status =
        reader_.feed(bytes, [this](FrameKind kind, std::string_view body) {
            if (kind == FrameKind::kPong) {
                on_pong(body);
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
