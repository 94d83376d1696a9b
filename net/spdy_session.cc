#include "net/spdy_session.h"

#include <algorithm>

#include "net/upgrade.h"

namespace net {

namespace {
constexpr std::size_t kPiece = 32 << 10;
constexpr std::size_t kMostUnsent = 256 << 10;
}  // namespace

base::Task<std::shared_ptr<SpdySession>> SpdySession::accept(
    std::shared_ptr<net::Exchange> exchange, std::string protocol) {
    CO_TRY_VOID(co_await exchange->read_body(0));
    net::Headers headers{{"upgrade", "SPDY/3.1"}};
    headers.add("x-stream-protocol-version", protocol);
    CO_TRY_VOID(net::upgrade(*exchange, std::move(headers)));
    co_return std::shared_ptr<SpdySession>(new SpdySession(std::move(exchange)));
}

base::Task<std::optional<SpdyFrame>> SpdySession::next() {
    for (;;) {
        CO_TRY(auto frame, codec_.next());
        if (!frame) {
            CO_TRY(const auto bytes, co_await exchange_->read_some());
            if (!bytes) co_return std::optional<SpdyFrame>();
            codec_.add(*bytes);
            continue;
        }
        if (frame->type == SpdyFrame::Type::kGoAway) co_return std::optional<SpdyFrame>();
        if (frame->type == SpdyFrame::Type::kPing) {
            CO_TRY_VOID(exchange_->write(SpdyCodec::pong(frame->stream)));
            continue;
        }
        if (frame->type == SpdyFrame::Type::kOpen)
            CO_TRY_VOID(exchange_->write(codec_.reply(frame->stream)));
        co_return frame;
    }
}

base::Task<void> SpdySession::write(std::uint32_t stream, std::string bytes, bool is_last) {
    std::size_t at = 0;
    do {
        const auto piece = std::string_view(bytes).substr(at, kPiece);
        at += piece.size();
        const bool ends = is_last && at == bytes.size();
        CO_TRY_VOID(exchange_->write(SpdyCodec::data(stream, piece, ends)));
        CO_TRY_VOID(co_await exchange_->drained(kMostUnsent));
    } while (at < bytes.size());
    co_return base::Status();
}

}  // namespace net
