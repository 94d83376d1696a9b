#include "apiserver/http/answer.h"

#include <fmt/format.h>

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
    gzip_ = std::make_shared<net::Gzip>();
    headers.add("content-encoding", "gzip");
    headers.add("vary", "Accept-Encoding");
    return headers;
}

base::Awaitable<std::string> LongAnswer::take_unsent(bool is_last) {
    if (gzip_ == nullptr) co_return std::exchange(unsent_, {});
    auto start = [this, is_last](base::UniqueFunction<void(std::string)> resolve) {
        context_->workers->submit(
            [gzip = gzip_, bytes = std::exchange(unsent_, {}), is_last,
             resolve = std::move(resolve)]() mutable { resolve(gzip->add(bytes, is_last)); });
    };
    co_return co_await base::suspend<std::string>(std::move(start));
}

base::Task<void> LongAnswer::add(std::string piece) {
    auto& exchange = *context_->exchange;
    unsent_ = std::move(unsent_) + std::move(piece);
    if (!exchange.started()) {
        if (unsent_.size() < kLong) co_return base::Status();
        exchange.start(200, begin());
    }
    std::string bytes = co_await take_unsent(false);
    if (!bytes.empty()) CO_TRY_VOID(exchange.write(std::move(bytes)));
    co_return co_await exchange.drained(kLong / 2);
}

base::Task<void> LongAnswer::finish(std::string piece) {
    auto& exchange = *context_->exchange;
    unsent_ = std::move(unsent_) + std::move(piece);
    net::Response whole;
    whole.status = 200;
    if (!exchange.started()) whole.headers = begin();
    std::string bytes = co_await take_unsent(true);
    if (exchange.started()) {
        CO_TRY_VOID(exchange.write(std::move(bytes)));
        exchange.finish();
    } else {
        whole.body = net::share(std::move(bytes));
        exchange.respond(std::move(whole));
    }
    co_return base::Status();
}

}  // namespace apiserver
