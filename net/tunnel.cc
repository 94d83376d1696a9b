#include "net/tunnel.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>

namespace net {
namespace {

// One of two connections that are spliced together. A slow reader pauses the other side.
class TunnelEnd final : public TransportOwner {
  public:
    // `received` is what the proxy has sent after its response.
    static void splice(const std::shared_ptr<Transport>& proxy, Transport::Socket local,
                       std::string received) {
        const auto near = std::make_shared<TunnelEnd>(), far = std::make_shared<TunnelEnd>();
        far->own_ = near->other_ = proxy;
        near->own_ = far->other_ = std::make_shared<Transport>(std::move(local), nullptr);
        near->input_ = far->output_ = std::make_shared<std::string>();
        far->input_ = near->output_ = std::make_shared<std::string>(std::move(received));
        proxy->set_owner(far);
        far->other_->start(near);
    }

    void on_open() override {}
    void on_data(std::string_view bytes) override {
        if (!other_->alive()) return;
        input_->append(bytes);
        other_->want_flush();
        if (input_->size() >= Transport::kBurst) own_.lock()->pause_reading();
    }
    void fill(std::string* out) override {
        out->append(std::exchange(*output_, {}));
        other_->resume_reading();
    }
    void on_eof() override {
        other_->close_when_flushed();
        own_.lock()->abort();
    }
    void on_end(const base::Error&) override { other_->close_when_flushed(); }

  private:
    std::weak_ptr<Transport> own_;  // alive during its callbacks
    std::shared_ptr<Transport> other_;
    std::shared_ptr<std::string> input_;  // the other end's output
    std::shared_ptr<std::string> output_;
};

class TunnelRequest final : public TransportOwner {
  public:
    TunnelRequest(std::shared_ptr<Transport> proxy, Transport::Socket::executor_type executor,
                  std::string request, TunnelOpened done)
        : proxy_(std::move(proxy)),
          executor_(std::move(executor)),
          request_(std::move(request)),
          done_(std::move(done)) {}

    void on_open() override {}
    void fill(std::string* out) override { out->append(std::exchange(request_, {})); }
    void on_data(std::string_view bytes) override {
        constexpr std::size_t kMaxResponseBytes = 64 << 10, kMaxShownBytes = 100;
        const std::size_t end = response_.append(bytes).find("\r\n\r\n");
        if (end == response_.npos && response_.size() < kMaxResponseBytes) return;
        const std::string line =
            response_.substr(0, std::min(response_.find('\r'), kMaxShownBytes));
        if (end == response_.npos ||
            !(line.starts_with("HTTP/1.1 200") || line.starts_with("HTTP/1.0 200")))
            return finish(base::unavailable(fmt::format("it returned {:?}", line)));
        auto sockets = make_socket_pair(executor_);
        if (!sockets) return finish(sockets.error());
        TunnelEnd::splice(proxy_, std::move(sockets->first), response_.substr(end + 4));
        finish(std::move(sockets->second));
    }
    void on_eof() override { finish(base::unavailable("connection closed")); }
    void on_end(const base::Error& why) override { finish(why); }

  private:
    void finish(base::Result<Transport::Socket> result) {
        if (auto done = std::exchange(done_, nullptr)) done(std::move(result));
    }

    std::shared_ptr<Transport> proxy_;
    Transport::Socket::executor_type executor_;
    std::string request_;
    std::string response_;
    TunnelOpened done_;
};

}  // namespace

base::Result<std::pair<Transport::Socket, Transport::Socket>> make_socket_pair(
    const Transport::Socket::executor_type& executor) {
    int pair[2];
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return base::unavailable(fmt::format("socketpair: {}", std::strerror(errno)));
    // Transport only reads and writes the descriptor, and ignores failed TCP options.
    const auto protocol = boost::asio::ip::tcp::v4();
    return std::pair(Transport::Socket(executor, protocol, pair[0]),
                     Transport::Socket(executor, protocol, pair[1]));
}

void open_tunnel(const std::shared_ptr<Transport>& proxy,
                 const Transport::Socket::executor_type& executor, const Endpoint& target,
                 const std::string& authorization, TunnelOpened done) {
    // The host may be any text from a Node's status.
    const auto is_valid = [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_' || c == ':';
    };
    if (!std::ranges::all_of(target.host, is_valid))
        return done(base::invalid_argument("the host is neither a DNS name nor an IP address"));
    std::string request = fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\n", target.to_string());
    if (!authorization.empty()) request += "Proxy-Authorization: " + authorization + "\r\n";
    proxy->set_owner(
        std::make_shared<TunnelRequest>(proxy, executor, request + "\r\n", std::move(done)));
    proxy->want_flush();
}

}  // namespace net
