#include "net/konnectivity.h"

#include <fmt/format.h>

#include <array>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>

#include "base/bytes.h"
#include "base/random.h"
#include "net/client_impl.h"
#include "net/grpc.h"

namespace net {
namespace {

// A Packet has its type in field 1, and its payload in a field that depends on the type.
struct PacketKind {
    std::uint64_t type;
    std::uint64_t field;
};
constexpr PacketKind kDialRequest{0, 2};    // 1 protocol, 2 address, 3 random
constexpr PacketKind kDialResponse{1, 3};   // 1 error, 2 connectID
constexpr PacketKind kCloseRequest{2, 5};   // 1 connectID
constexpr PacketKind kCloseResponse{3, 6};  // also sent unrequested, as the end of the data
constexpr PacketKind kDataPacket{4, 4};     // 1 connectID, 3 data
constexpr PacketKind kDialClosed{5, 7};

constexpr std::chrono::seconds kCloseTimeout{10};  // as upstream's client

// net/ does not depend on protobuf, and these messages have only varints and strings.
std::string proto_field(std::uint64_t number, std::uint64_t value) {
    std::string out(1, static_cast<char>(number << 3));
    base::append_varint(&out, value);
    return out;
}

std::string proto_field(std::uint64_t number, std::string_view bytes) {
    std::string out;
    base::append_field(&out, static_cast<int>(number), bytes);
    return out;
}

struct ProtoField {
    std::uint64_t number = 0;
    std::string_view bytes;
};

// By field number. Nothing if the message is malformed.
std::optional<std::array<ProtoField, 8>> proto_fields(std::string_view message) {
    std::array<ProtoField, 8> out;
    while (!message.empty()) {
        std::uint64_t tag = 0;
        ProtoField field;
        if (!base::take_varint(&message, &tag) || !base::take_varint(&message, &field.number))
            return std::nullopt;
        if (tag % 8 != 0) {
            if (tag % 8 != 2 || field.number > message.size()) return std::nullopt;
            field.bytes = message.substr(0, field.number);
            message.remove_prefix(field.number);
        }
        if (tag / 8 < out.size()) out[tag / 8] = field;
    }
    return out;
}

// Relays between the gRPC stream and a local socket. A slow reader pauses the other side.
class KonnectivityStream final : public H2ClientStream, public TransportOwner {
  public:
    KonnectivityStream(std::weak_ptr<Transport> proxy, Transport::Socket::executor_type executor,
                       TunnelOpened done)
        : proxy_(std::move(proxy)), executor_(std::move(executor)), done_(std::move(done)) {}

    void dial(const Endpoint& target) {
        send(kDialRequest, proto_field(1, "tcp") + proto_field(2, target.to_string()) +
                               proto_field(3, base::entropy64() >> 1));
    }

  private:
    void on_head(int /*status*/, Headers /*headers*/) override {}
    void on_chunk(std::string_view bytes) override {
        constexpr std::size_t kMaxPacketBytes = 4 << 20;
        count_unread(bytes.size());
        unacknowledged_ += bytes.size();
        if (is_over_) return;
        std::string_view rest = frames_.append(bytes);
        while (!is_over_) {
            const auto packet = grpc_take_frame(&rest, kMaxPacketBytes);
            if (!packet) return finish(packet.error());
            if (!*packet) break;
            if (const auto handled = receive(**packet); !handled) finish(handled.error());
        }
        frames_.erase(0, frames_.size() - rest.size());
        if (received_.empty()) taken(std::exchange(unacknowledged_, 0));
    }
    void on_sent() override {
        if (local_ && stream_queued() < Transport::kBurst) local_->resume_reading();
    }
    void on_closed(base::Status status, Headers /*trailers*/) override {
        finish(status ? base::unavailable("it ended the stream") : status.error());
    }

    void on_open() override {}
    void on_data(std::string_view bytes) override {
        send(kDataPacket, proto_field(1, id_) + proto_field(3, bytes));
        if (stream_queued() >= Transport::kBurst) local_->pause_reading();
    }
    void fill(std::string* out) override {
        out->append(std::exchange(received_, {}));
        taken(std::exchange(unacknowledged_, 0));
    }
    void on_eof() override { local_->end(base::cancelled("closed")); }
    // The server counts a tunnel as open until it has sent its close response.
    void on_end(const base::Error& why) override {
        if (is_over_) return;
        send(kCloseRequest, proto_field(1, id_));
        std::string discarded;
        fill(&discarded);
        close_timer_.expires_after(kCloseTimeout);
        close_timer_.async_wait([this, self = shared_from_this(), why](auto) { finish(why); });
    }

    void send(PacketKind kind, std::string_view payload) {
        if (is_over_) return;
        push_body(share(grpc_frame(proto_field(1, kind.type) + proto_field(kind.field, payload))));
    }

    base::Status receive(std::string_view bytes) {
        const auto packet = proto_fields(bytes);
        if (!packet) return base::unavailable("it sent a malformed packet");
        const std::uint64_t type = (*packet)[1].number;
        if (type == kCloseResponse.type || type == kDialClosed.type)
            return base::unavailable("it closed the tunnel");
        const PacketKind expected = local_ ? kDataPacket : kDialResponse;
        if (type != expected.type) return {};
        const auto payload = proto_fields((*packet)[expected.field].bytes);
        if (!payload) return base::unavailable("it sent a malformed packet");
        if (!local_) return dialed((*payload)[1].bytes, (*payload)[2].number);
        if (!local_->alive()) return {};
        received_.append((*payload)[3].bytes);
        local_->want_flush();
        return {};
    }

    base::Status dialed(std::string_view error, std::uint64_t id) {
        constexpr std::size_t kMaxShownBytes = 300;
        if (!error.empty())
            return base::unavailable(
                fmt::format("it returned {:?}", error.substr(0, kMaxShownBytes)));
        TRY(auto sockets, make_socket_pair(executor_));
        id_ = id;
        local_ = std::make_shared<Transport>(std::move(sockets.first), nullptr);
        local_->start(std::static_pointer_cast<KonnectivityStream>(shared_from_this()));
        report(std::move(sockets.second));
        return {};
    }

    void finish(base::Error why) {
        if (std::exchange(is_over_, true)) return;
        close_timer_.cancel();
        if (!local_) return report(std::move(why));
        local_->close_when_flushed();
        if (const auto proxy = proxy_.lock()) proxy->close_when_flushed();
    }

    // Posted, because the caller may close the connection that is being read.
    void report(base::Result<Transport::Socket> result) {
        boost::asio::post(executor_, [done = std::move(done_), r = std::move(result)]() mutable {
            done(std::move(r));
        });
    }

    std::weak_ptr<Transport> proxy_;
    Transport::Socket::executor_type executor_;
    TunnelOpened done_;
    boost::asio::steady_timer close_timer_{executor_};
    std::shared_ptr<Transport> local_;  // null until the dial has succeeded
    std::uint64_t id_ = 0;
    std::string frames_;    // an incomplete packet
    std::string received_;  // for the local socket; the stream's window bounds it
    std::size_t unacknowledged_ = 0;
    bool is_over_ = false;
};

}  // namespace

void open_konnectivity_tunnel(const std::shared_ptr<Transport>& proxy,
                              const Transport::Socket::executor_type& executor,
                              const Endpoint& target, TunnelOpened done) {
    const auto connection = std::make_shared<H2ClientConnection>(
        proxy, H2ClientConnection::Options{.stream_window = Transport::kBurst});
    connection->begin(nullptr);
    const auto stream = std::make_shared<KonnectivityStream>(proxy, executor, std::move(done));
    const auto submitted = connection->submit(
        stream,
        {h2_field(":method", "POST"), h2_field(":scheme", "http"),
         h2_field(":path", "/ProxyService/Proxy"), h2_field(":authority", "localhost"),
         h2_field("content-type", "application/grpc"), h2_field("te", "trailers")},
        true);
    CHECK(submitted.has_value(), "a new connection accepts a stream");
    stream->dial(target);
}

}  // namespace net
