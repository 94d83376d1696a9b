#include "kvstore/server/browser_guard.h"

#include "kvstore/server/json_codec.h"

namespace kvstore {

namespace {

bool is_from_web_page(const net::Exchange& exchange) {
    if (!exchange.header("origin").empty()) return true;
    // Some browser extensions and proxies remove Origin. A link to /metrics still works.
    return !exchange.header("sec-fetch-site").empty() && exchange.method() != "GET" &&
           exchange.method() != "HEAD";
}

net::Response rejection() {
    const base::Error error(base::Code::kPermissionDenied,
                            "the datastore rejects requests from web pages; send this one without "
                            "the headers Origin and Sec-Fetch-Site");
    return net::Response::of(403, json::error_body(error, false), "application/json");
}

base::Awaitable<void> reject(std::shared_ptr<net::Exchange> exchange) {
    co_return exchange->respond(rejection());
}

}  // namespace

net::ServerHandlers without_web_pages(net::ServerHandlers handlers) {
    handlers.on_exchange =
        [next = std::move(handlers.on_exchange)](std::shared_ptr<net::Exchange> exchange) {
            if (is_from_web_page(*exchange)) return reject(std::move(exchange));
            return next(std::move(exchange));
        };
    handlers.on_request = [next = std::move(handlers.on_request)](
                              const std::shared_ptr<net::Exchange>& exchange,
                              std::string_view body) {
        if (is_from_web_page(*exchange)) return exchange->respond(rejection());
        next(exchange, body);
    };
    return handlers;
}

}  // namespace kvstore
