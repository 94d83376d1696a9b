#include "apiserver/http/answer.h"

#include <fmt/format.h>

#include "apiserver/flow/phase.h"
#include "net/flush.h"

namespace apiserver {

net::Headers headers_of(const RequestContext& context, std::string_view content_type) {
    net::Headers headers{{"content-type", content_type}, {"cache-control", "no-cache, private"}};
    // Code 299 with "-" for the agent, as the API's warnings are sent. Clients take only so many
    // headers (Python's 100), and so long ones.
    constexpr std::size_t kMost = 50;
    std::size_t left = 4096;
    for (std::size_t i = 0; i < context.warnings.size() && i < kMost && left > 0; ++i) {
        const auto warning = std::string_view(context.warnings[i]).substr(0, left);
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

net::Headers LongAnswer::begin() {
    net::Headers headers = headers_of(*context_, content_type_);
    std::string taken = fmt::format(",{},", context_->exchange->header("accept-encoding"));
    std::erase(taken, ' ');
    if (unsent_.size() < kLong || taken.find(",gzip,") == std::string::npos) return headers;
    gzip_ = std::make_unique<net::Gzip>();
    headers.add("content-encoding", "gzip");
    headers.add("vary", "Accept-Encoding");
    return headers;
}

std::string LongAnswer::take_unsent(bool is_last) {
    std::string bytes = std::exchange(unsent_, {});
    if (gzip_ == nullptr) return bytes;
    return gzip_->add(bytes, is_last);
}

base::Task<void> LongAnswer::add(std::string piece) {
    auto& exchange = *context_->exchange;
    unsent_ = unsent_.empty() ? std::move(piece) : std::move(unsent_) + piece;
    if (!exchange.started()) {
        if (unsent_.size() < kLong) co_return base::Status();
        exchange.start(200, begin());
    }
    if (std::string bytes = take_unsent(false); !bytes.empty())
        CO_TRY_VOID(exchange.write(std::move(bytes)));
    net::flush(exchange);
    const flow::PhaseScope phase(flow::Phase::kClient);
    co_return co_await exchange.drained(kLong / 2);
}

base::Status LongAnswer::finish(std::string_view piece) {
    auto& exchange = *context_->exchange;
    unsent_ += piece;
    if (exchange.started()) {
        TRY_VOID(exchange.write(take_unsent(true)));
        exchange.finish();
        return {};
    }
    net::Response whole;
    whole.headers = begin();
    whole.body = net::share(take_unsent(true));
    exchange.respond(std::move(whole));
    return {};
}

}  // namespace apiserver
