#include "apiserver/http/answer.h"

#include <fmt/format.h>

#include <set>

#include "apiserver/request/phase.h"
#include "net/flush.h"

namespace apiserver {

net::Headers headers_of(const RequestContext& context, std::string_view content_type) {
    net::Headers headers{{"content-type", content_type}, {"cache-control", "no-cache, private"}};
    // Code 299 with "-" for the agent, as the API's warnings are sent. Clients take only so many
    // headers (Python's 100), and so long ones.
    constexpr std::size_t kMost = 50;
    std::size_t left = 4096;
    // Admission warns again each time that a write is retried.
    std::set<std::string_view> sent;
    for (const std::string_view text : context.warnings) {
        if (sent.size() == kMost || left == 0) break;
        if (text.empty() || !sent.insert(text).second) continue;
        const auto warning = text.substr(0, left);
        left -= warning.size();
        std::string quoted;
        for (char c : warning) {
            if (c == '"' || c == '\\') quoted += '\\';
            if (static_cast<unsigned char>(c) >= 0x20) quoted += c;
        }
        headers.add("warning", fmt::format("299 - \"{}\"", quoted));
    }
    return headers;
}

bool LongAnswer::takes_gzip() const {
    std::string taken = fmt::format(",{},", context_->exchange->header("accept-encoding"));
    std::erase(taken, ' ');
    return taken.find(",gzip,") != std::string::npos;
}

LongAnswer::Piece LongAnswer::prepare(std::string plain) const {
    const std::size_t size = plain.size();
    if (!takes_gzip()) return {net::share(std::move(plain)), size};
    return {net::share(net::Gzip::compress(plain)), size, net::Gzip::checksum(plain)};
}

base::Status LongAnswer::write(Piece piece) {
    if (gzip_) gzip_->add(piece.checksum, piece.size);
    return context_->exchange->write(std::move(piece.bytes));
}

base::Status LongAnswer::write_unsent() {
    if (auto& exchange = *context_->exchange; !exchange.started()) {
        net::Headers headers = headers_of(*context_, content_type_);
        if (takes_gzip()) {
            gzip_.emplace();
            headers.add("content-encoding", "gzip");
            headers.add("vary", "Accept-Encoding");
        }
        exchange.start(200, std::move(headers));
        if (gzip_) TRY_VOID(exchange.write(std::string(net::Gzip::kHeader)));
    }
    return unsent_.empty() ? base::Status() : write(prepare(std::exchange(unsent_, {})));
}

base::Task<void> LongAnswer::wait_for_client() {
    net::flush(*context_->exchange);
    const flow::PhaseScope phase(flow::Phase::kClient);
    co_return co_await context_->exchange->drained(kLong / 2);
}

base::Task<void> LongAnswer::add(std::string plain) {
    unsent_ = unsent_.empty() ? std::move(plain) : std::move(unsent_) + plain;
    if (!context_->exchange->started() && unsent_.size() < kLong) co_return base::Status();
    CO_TRY_VOID(write_unsent());
    co_return co_await wait_for_client();
}

base::Task<void> LongAnswer::add(Piece piece) {
    CO_TRY_VOID(write_unsent());
    CO_TRY_VOID(write(std::move(piece)));
    // Compressed pieces are small, and several share a packet.
    if (context_->exchange->queued_bytes() < kLong / 2) co_return base::Status();
    co_return co_await wait_for_client();
}

base::Status LongAnswer::finish(std::string_view plain) {
    auto& exchange = *context_->exchange;
    unsent_ += plain;
    if (!exchange.started() && (unsent_.size() < kLong || !takes_gzip())) {
        net::Response whole;
        whole.headers = headers_of(*context_, content_type_);
        whole.body = net::share(std::move(unsent_));
        exchange.respond(std::move(whole));
        return {};
    }
    TRY_VOID(write_unsent());
    if (gzip_) TRY_VOID(exchange.write(gzip_->trailer()));
    exchange.finish();
    return {};
}

}  // namespace apiserver
