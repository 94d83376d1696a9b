#include "net/websocket.h"

#include <openssl/sha.h>

#include "base/bytes.h"
#include "net/upgrade.h"

namespace net {

namespace {

constexpr std::size_t kMaxMessage = 16 << 20;
constexpr std::size_t kMaxControl = 125;
constexpr std::size_t kMaskSize = 4;
constexpr unsigned char kLast = 0x80, kReserved = 0x70, kKind = 0x0f, kMasked = 0x80;
constexpr std::uint16_t kNormalClosure = 1000;

}  // namespace

base::Result<std::optional<WebSocketMessage>> WebSocketReader::next() {
    const std::optional<WebSocketMessage> more;
    for (;;) {
        if (input_.size() < 2) return more;
        const auto first = static_cast<unsigned char>(input_[0]);
        const auto second = static_cast<unsigned char>(input_[1]);
        const bool last = (first & kLast) != 0;
        const auto kind = static_cast<WebSocketKind>(first & kKind);
        const bool control = kind >= WebSocketKind::kClose;
        std::size_t size = second & ~kMasked;
        if ((second & kMasked) == 0 || (first & kReserved) != 0 ||
            (control && (!last || size > kMaxControl)))
            return base::invalid_argument("invalid WebSocket client frame");
        const std::size_t wide = size == 126 ? 2 : size == 127 ? 8 : 0;
        const std::size_t head = 2 + wide + kMaskSize;
        if (input_.size() < head) return more;
        if (wide == 2) size = base::load_be<std::uint16_t>(input_.data() + 2);
        if (wide == 8) size = base::load_be<std::uint64_t>(input_.data() + 2);
        const std::size_t begun = begun_ ? begun_->bytes.size() : 0;
        if (size > max_message_ || begun + size > max_message_)
            return base::Error(base::Code::kResourceExhausted, "the message is too long");
        if (input_.size() < head + size) return more;
        const std::string mask = input_.substr(head - kMaskSize, kMaskSize);
        std::string bytes = input_.substr(head, size);
        for (std::size_t i = 0; i < size; ++i)
            bytes[i] = static_cast<char>(bytes[i] ^ mask[i % kMaskSize]);
        input_.erase(0, head + size);
        if (control) return std::optional(WebSocketMessage{kind, std::move(bytes)});
        if ((kind == WebSocketKind::kContinuation) != begun_.has_value())
            return base::invalid_argument(
                "a WebSocket message began before the previous one ended");
        if (begun_)
            begun_->bytes += bytes;
        else
            begun_ = WebSocketMessage{kind, std::move(bytes)};
        if (last) return std::exchange(begun_, std::nullopt);
    }
}

std::string websocket_head(WebSocketKind kind, std::size_t size) {
    std::string out(1, static_cast<char>(kLast | static_cast<unsigned char>(kind)));
    if (size <= kMaxControl) {
        out.push_back(static_cast<char>(size));
    } else if (size <= 0xffff) {
        out.push_back(126);
        base::append_be(&out, static_cast<std::uint16_t>(size));
    } else {
        out.push_back(127);
        base::append_be(&out, std::uint64_t{size});
    }
    return out;
}

std::string websocket_accept(std::string_view key) {
    const std::string text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    unsigned char digest[SHA_DIGEST_LENGTH];
    SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest);
    return base::base64_encode({reinterpret_cast<const char*>(digest), sizeof digest});
}

std::string_view wanted_upgrade(const Request& request) {
    if (!list_has_token(request.headers.get("connection"), "upgrade")) return {};
    return request.headers.get("upgrade");
}

bool wants_websocket(const Request& request) {
    return equals_ignoring_case(wanted_upgrade(request), "websocket");
}

WebSocket::WebSocket(std::shared_ptr<Exchange> exchange)
    : exchange_(std::move(exchange)), reader_(kMaxMessage) {}

base::Task<std::shared_ptr<WebSocket>> WebSocket::accept(std::shared_ptr<Exchange> exchange,
                                                         std::string protocol) {
    const Headers& asked = exchange->request().headers;
    const auto key = asked.get("sec-websocket-key");
    if (exchange->method() != "GET" || key.empty() || asked.get("sec-websocket-version") != "13")
        co_return base::invalid_argument("not a WebSocket version 13 handshake");
    CO_TRY_VOID(co_await exchange->read_body(0));
    Headers headers{{"upgrade", "websocket"}};
    headers.add("sec-websocket-accept", websocket_accept(key));
    if (!protocol.empty()) headers.add("sec-websocket-protocol", protocol);
    CO_TRY_VOID(upgrade(*exchange, std::move(headers)));
    co_return std::shared_ptr<WebSocket>(new WebSocket(std::move(exchange)));
}

base::Task<std::optional<WebSocketMessage>> WebSocket::read() {
    for (;;) {
        CO_TRY(auto message, reader_.next());
        if (!message) {
            CO_TRY(const auto bytes, co_await exchange_->read_some());
            if (!bytes) co_return std::optional<WebSocketMessage>();
            reader_.add(*bytes);
            continue;
        }
        if (message->kind == WebSocketKind::kClose) co_return std::optional<WebSocketMessage>();
        if (message->kind == WebSocketKind::kPing)
            CO_TRY_VOID(write(WebSocketKind::kPong, std::move(message->bytes)));
        if (message->kind < WebSocketKind::kClose) co_return message;
    }
}

base::Status WebSocket::write(WebSocketKind kind, const std::vector<SharedBytes>& pieces) {
    std::size_t size = 0;
    for (const auto& piece : pieces)
        size += piece->size();
    TRY_VOID(exchange_->write(websocket_head(kind, size)));
    for (const auto& piece : pieces)
        TRY_VOID(exchange_->write(piece));
    return {};
}

void WebSocket::close() {
    std::string code;
    base::append_be(&code, kNormalClosure);
    (void)write(WebSocketKind::kClose, std::move(code));
    exchange_->finish();
}

}  // namespace net
