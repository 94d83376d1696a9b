// What the server's HTTP/1.1 and HTTP/2 exchanges have in common.

#include <fmt/format.h>

#include "net/flush.h"
#include "net/server_impl.h"
#include "net/upgrade.h"

namespace net {

base::Status upgrade(Exchange& exchange, Headers headers) {
    auto* own = dynamic_cast<ExchangeBase*>(&exchange);
    if (own == nullptr) return base::unimplemented("not an HTTP connection");
    return own->upgrade(std::move(headers));
}

void flush(Exchange& exchange) {
    if (auto* own = dynamic_cast<ExchangeBase*>(&exchange)) own->flush_connection();
}

base::AccountPtr account_of(Exchange& exchange) {
    const auto* own = dynamic_cast<ExchangeBase*>(&exchange);
    return own != nullptr ? own->account() : nullptr;
}

void refuse(Exchange& exchange, int status, std::string_view why) {
    exchange.respond(Response::of(status, std::string(why) + "\n"));
}

base::Task<std::string> ExchangeBase::read_body(std::size_t limit) {
    auto self = shared_from_this();
    gathers_ = true;
    std::string body;
    for (;;) {
        CO_TRY(auto piece, co_await read_some());
        if (!piece) co_return body;
        if (body.size() + piece->size() > limit)
            co_return base::Error(base::Code::kResourceExhausted,
                                  fmt::format("the request body exceeds {} bytes", limit));
        if (body.empty())
            body = std::move(*piece);
        else
            body += *piece;
    }
}

base::Task<std::optional<std::string>> ExchangeBase::read_some() {
    auto self = shared_from_this();
    if (!inbox_.over()) body_wanted();
    CO_TRY(auto piece, co_await inbox_.take());
    if (piece) body_taken(piece->size());
    co_return piece;
}

base::Task<void> ExchangeBase::drained(std::size_t below) {
    auto self = shared_from_this();
    below = std::max(below, std::size_t{1});
    while (!over_ && queued_bytes() >= below) {
        auto start = [this, below](base::UniqueFunction<void(bool)> resolve) {
            writers_.push_back({below, std::move(resolve)});
        };
        co_await base::suspend<bool>(std::move(start));
    }
    if (over_) co_return base::cancelled("the exchange is closed");
    co_return base::Status();
}

void ExchangeBase::wake_writers() {
    if (writers_.empty()) return;
    const std::size_t queued = over_ ? 0 : queued_bytes();
    std::erase_if(writers_, [&](Waiter& w) {
        if (queued >= w.below) return false;
        w.wake(true);
        return true;
    });
}

void ExchangeBase::on_start(OnStart f) {
    if (!on_start_) {
        on_start_ = std::move(f);
        return;
    }
    on_start_ = [first = std::move(on_start_), second = std::move(f)](int status,
                                                                      Headers* headers) mutable {
        first(status, headers);
        second(status, headers);
    };
}

void ExchangeBase::on_close(base::UniqueFunction<void()> f) {
    if (broken_)
        f();
    else if (!over_)
        close_functions_.push_back(std::move(f));
}

void ExchangeBase::interrupt(base::Error why) {
    if (over_) return;
    auto self = shared_from_this();
    broken_ = true;
    inbox_.fail(std::move(why));
    auto functions = std::move(close_functions_);
    close_functions_.clear();
    for (auto& f : functions)
        f();
}

bool ExchangeBase::collect_chunk(std::string_view bytes, std::size_t limit) {
    if (collected_.size() + bytes.size() > limit) {
        collected_ = std::string();
        return false;
    }
    collected_.append(bytes);
    return true;
}

void ExchangeBase::conclude(bool complete, const base::Error& why) {
    if (over_) return;
    auto self = shared_from_this();
    over_ = true;
    connection_ = nullptr;
    if (!complete) broken_ = true;
    inbox_.fail(why);
    wake_writers();
    auto functions = std::move(close_functions_);
    close_functions_.clear();
    if (!complete)
        for (auto& f : functions)
            f();
}

void ExchangeBase::flush_connection() {
    if (connection_ != nullptr) connection_->transport().flush_now();
}

base::AccountPtr ExchangeBase::account() const {
    return connection_ != nullptr ? connection_->transport().account() : nullptr;
}

bool ExchangeBase::connection_draining() const {
    return connection_->draining();
}

}  // namespace net
