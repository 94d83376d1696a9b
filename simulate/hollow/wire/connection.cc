#include "simulate/hollow/wire/connection.h"

#include <fmt/format.h>

#include <charconv>

#include "net/h2_session.h"
#include "net/transport.h"
#include "simulate/hollow/wire/encoding.h"

namespace tools::wire {
namespace {

constexpr std::string_view kProtobufType = "application/vnd.kubernetes.protobuf";
// kube-apiserver's default limit. client-go opens another connection when one is full.
constexpr std::size_t kStreamsPerLink = 100;
constexpr std::size_t kMaxErrorBytes = 1024;
constexpr base::Millis kCallTimeout{60'000};
// As in client-go.
constexpr base::Millis kHandshakeTimeout{10'000};
constexpr base::Millis kPingInterval{30'000};
constexpr base::Millis kPingTimeout{15'000};

// Collects a whole response.
class BufferedCall final : public Receiver {
  public:
    void time_out() {
        cancel_request();
        on_done(base::unavailable("the request timed out"));
    }

    base::UniqueFunction<void(base::Status)> resolve;
    std::string body;

  private:
    void on_body(std::string_view bytes) override { body += bytes; }
    void on_done(base::Status status) override {
        if (resolve) std::exchange(resolve, nullptr)(std::move(status));
    }
};

}  // namespace

Request object_request(std::string_view method, std::string path, const api::TypeMeta& type,
                       const google::protobuf::Message& object) {
    return {method, std::move(path), api::encode_envelope(type, object)};
}

base::Error response_error(int status, std::string_view body) {
    constexpr int kMessageField = 3;  // of a Status
    const base::Code code = status == 403   ? base::Code::kPermissionDenied
                            : status == 404 ? base::Code::kNotFound
                            : status == 409 ? base::Code::kAborted
                            : status == 410 ? base::Code::kOutOfRange
                            : status == 429 ? base::Code::kResourceExhausted
                            : status == 504 ? base::Code::kDeadlineExceeded
                                            : base::Code::kUnknown;
    const auto message = api::is_envelope(body) ? field(unwrap(body), kMessageField) : body;
    return {code, fmt::format("HTTP {}: {}", status, message)};
}

// One request. It owns itself from its submission until the session closes it.
// Invariant: receiver_ is null, or receiver_->stream_ is this.
class Stream final : public net::H2Stream {
  public:
    Stream(Receiver* receiver, const std::optional<base::Error>* link_error)
        : receiver_(receiver), link_error_(link_error) {}

    void begin(std::unique_ptr<Stream> self, std::string body) {
        CHECK(receiver_->stream_ == nullptr, "a receiver has one request at a time");
        receiver_->stream_ = this;
        self_ = std::move(self);
        if (body.empty()) return;
        push_body(net::share(std::move(body)));
        end_body(Tail::kNone);
    }
    void cancel() {
        receiver_ = nullptr;
        stream_session()->reset_stream(this, NGHTTP2_CANCEL);
    }

  private:
    bool is_accepted() const { return status_ / 100 == 2; }

    void on_header(net::Rcbuf name, net::Rcbuf value) override {
        const auto text = value.view();
        if (name.view() == ":status")
            std::from_chars(text.data(), text.data() + text.size(), status_);
        else if (name.view() == "retry-after")
            std::from_chars(text.data(), text.data() + text.size(), retry_after_s_);
    }
    void on_headers_end() override {
        if (receiver_ != nullptr && is_accepted() && !std::exchange(announced_, true))
            receiver_->on_accepted();
    }
    void on_chunk(std::string_view bytes) override {
        stream_session()->consume(this, bytes.size());
        if (!is_accepted())
            error_body_ += bytes.substr(0, kMaxErrorBytes - error_body_.size());
        else if (receiver_ != nullptr)
            receiver_->on_body(bytes);
    }
    void on_end_stream() override {
        complete_ = true;
        if (!end_sent()) stream_session()->reset_stream(this, NGHTTP2_NO_ERROR);
    }
    void on_stream_close(std::uint32_t code) override {
        const auto self = std::move(self_);
        if (receiver_ == nullptr) return;
        receiver_->stream_ = nullptr;
        receiver_->retry_after_ = std::chrono::seconds(retry_after_s_);
        if (!complete_)
            receiver_->on_done(link_error_->value_or(base::unavailable(
                fmt::format("the stream was reset: {}", nghttp2_http2_strerror(code)))));
        else if (!is_accepted())
            receiver_->on_done(response_error(status_, error_body_));
        else
            receiver_->on_done({});
    }

    std::unique_ptr<Stream> self_;
    Receiver* receiver_;
    const std::optional<base::Error>* link_error_;
    std::string error_body_;
    int status_ = 0;
    int retry_after_s_ = 0;
    bool announced_ = false;
    bool complete_ = false;
};

void Receiver::cancel_request() {
    if (stream_ != nullptr) std::exchange(stream_, nullptr)->cancel();
}

// One TCP connection. The session queues requests until the handshake is done.
class Connection::Link final : public net::TransportOwner,
                               public net::H2Session,
                               public std::enable_shared_from_this<Link> {
  public:
    explicit Link(Fleet& fleet)
        : H2Session({.server = false, .stream_window = 4 << 20, .connection_window = 1 << 30}),
          fleet_(fleet),
          socket_(fleet.loop.context()) {}

    void connect(X509* certificate) {
        fleet_.handshakes.emplace_back(
            std::bind_front(&Link::dial, shared_from_this(), certificate));
        fleet_.admit_handshakes();
    }

    bool has_ended() const { return error_.has_value(); }
    bool is_open() const { return open_; }
    // It will close itself after its handshake.
    void make_surplus() {
        draining_ = true;
        expires_ = fleet_.now() + kHandshakeTimeout;
    }

    // False, with `request` unchanged, if the link takes no more requests.
    bool submit(const std::vector<nghttp2_nv>& headers, Request* request, Receiver* receiver) {
        if (has_ended() || draining_ || open_streams() >= kStreamsPerLink) return false;
        auto stream = std::make_unique<Stream>(receiver, &error_);
        Stream* const submitted = stream.get();
        draining_ = !submit_request(submitted, headers, !request->body.empty());
        if (!draining_) submitted->begin(std::move(stream), std::move(request->body));
        return !draining_;
    }

    void check() {
        const auto now = fleet_.now();
        if (dialed_ && now - *dialed_ > kHandshakeTimeout)
            end(base::unavailable("the TLS handshake timed out"));
        else if (open_ && draining_ && open_streams() == 0)
            end(base::unavailable("the connection is drained"));
        else if (open_ && !check_alive(now, transport_->last_read(), kPingInterval, kPingTimeout))
            end(base::unavailable("the server did not respond to a PING"));
    }

    void end(const base::Error& why) {
        if (has_ended()) return;
        const auto self = shared_from_this();
        error_ = why;
        release_slot();
        boost::system::error_code ignored;
        socket_.close(ignored);
        if (transport_) transport_->abort();
        close_all_streams(NGHTTP2_CANCEL);
    }

  private:
    bool dial(X509* certificate) {
        if (fleet_.now() > expires_) end(base::unavailable("the TLS handshake timed out"));
        if (has_ended()) return false;
        dialed_ = fleet_.now();
        socket_.async_connect(fleet_.server_address, [self = shared_from_this(), certificate](
                                                         const boost::system::error_code& error) {
            if (self->has_ended()) return;
            if (error) return self->end(base::unavailable("cannot connect: " + error.message()));
            self->transport_ = std::make_shared<net::Transport>(
                std::move(self->socket_),
                self->fleet_.identities.session(certificate, self->fleet_.server.host));
            self->transport_->start(self);
        });
        return true;
    }

    void release_slot() {
        if (!std::exchange(dialed_, std::nullopt)) return;
        ++fleet_.handshake_slots;
        fleet_.admit_handshakes();
    }

    void on_open() override {
        release_slot();
        open_ = true;
        if (transport_->alpn() != "h2") end(base::unavailable("the server does not offer HTTP/2"));
    }
    void on_data(std::string_view bytes) override {
        fleet_.stats.received_bytes += std::ssize(bytes);
        if (const auto status = receive(bytes); !status) return end(status.error());
        if (finished() || (draining_ && open_streams() == 0)) on_eof();
    }
    void on_eof() override { end(base::unavailable("the server closed the connection")); }
    void on_end(const base::Error& why) override { end(base::unavailable(why.message)); }
    void fill(std::string* out) override { produce(out, net::Transport::kBurst); }
    void on_goaway(std::uint32_t, std::string_view) override { draining_ = true; }
    void session_has_output() override {
        if (open_ && !has_ended()) transport_->want_flush();
    }

    Fleet& fleet_;
    net::Transport::Socket socket_;  // until it is connected
    std::shared_ptr<net::Transport> transport_;
    std::optional<base::SteadyTime> dialed_;              // set while it holds a handshake slot
    base::SteadyTime expires_ = base::SteadyTime::max();  // if it has no slot by then
    std::optional<base::Error> error_;
    bool open_ = false;
    bool draining_ = false;
};

Connection::Connection(Fleet& fleet, X509* certificate, std::string_view user_agent)
    : fleet_(fleet), certificate_(certificate), user_agent_(user_agent) {}

Connection::~Connection() {
    close();
}

void Connection::start(Request request, Receiver* receiver) {
    if (closed_) return;
    ++fleet_.stats.requests;
    const std::string authority = fleet_.server.to_string();
    std::vector<nghttp2_nv> headers{
        net::h2_field(":method", request.method), net::h2_field(":scheme", "https"),
        net::h2_field(":authority", authority),   net::h2_field(":path", request.path),
        net::h2_field("accept", kProtobufType),   net::h2_field("user-agent", user_agent_)};
    if (!request.body.empty())
        headers.push_back(net::h2_field(
            "content-type",
            request.method == "PATCH" ? "application/strategic-merge-patch+json" : kProtobufType));
    if (request.accepts_gzip) headers.push_back(net::h2_field("accept-encoding", "gzip"));
    const auto taker = std::ranges::find_if(
        links_, [&](const auto& link) { return link->submit(headers, &request, receiver); });
    const bool is_waiting = taker != links_.end();
    if (is_waiting && (*taker)->is_open()) return;
    std::erase_if(links_, [](const auto& link) { return link->has_ended(); });
    links_.push_back(std::make_shared<Link>(fleet_));
    links_.back()->connect(certificate_);
    // Go's transport dials for each request that finds no open connection, and keeps one of them.
    if (is_waiting) return links_.back()->make_surplus();
    const bool submitted = links_.back()->submit(headers, &request, receiver);
    CHECK(submitted, "a new connection takes a request");
}

base::Task<std::string> Connection::exchange(Request request, base::Millis timeout) {
    if (closed_) co_return base::cancelled("the connection is closed");
    BufferedCall pending;
    const auto deadline =
        fleet_.deadlines.add(fleet_.now() + timeout, [&pending] { pending.time_out(); });
    auto send = [&](base::UniqueFunction<void(base::Status)> resolve) {
        pending.resolve = std::move(resolve);
        start(std::move(request), &pending);
    };
    const base::Status status = co_await base::suspend<base::Status>(std::move(send));
    fleet_.deadlines.drop(deadline);
    if (!status) co_return status.error();
    co_return std::move(pending.body);
}

base::Task<std::string> Connection::call(Request request) {
    const auto began = fleet_.now();
    auto response = co_await exchange(std::move(request), kCallTimeout);
    fleet_.stats.call.add(fleet_.now() - began);
    co_return response;
}

void Connection::check_alive() {
    // A copy, because a link that ends may start requests.
    for (const auto& link : std::vector(links_))
        link->check();
}

void Connection::close() {
    closed_ = true;
    for (const auto& link : std::exchange(links_, {}))
        link->end(base::cancelled("the connection is closed"));
}

}  // namespace tools::wire
