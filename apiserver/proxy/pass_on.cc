#include "apiserver/proxy/pass_on.h"

#include <fmt/format.h>

#include "apiserver/auth/request_header.h"
#include "apiserver/request/phase.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/proxy/links.h"
#include "api/client/batch.h"
#include "net/upgrade.h"
#include "net/websocket.h"

namespace apiserver {

namespace {

// Of a request's body, what is sent in one piece. Longer ones flow.
constexpr std::size_t kWhole = 1 << 20;
// Unsent bytes of a direction above which the other side is read no further.
constexpr std::size_t kMostUnsent = 128 << 10;
constexpr base::Millis kConnectionIsFull{50};
// For the last bytes to a server whose client has gone.
constexpr base::Millis kFarewell{5'000};
constexpr int kSwitchingProtocols = 101;

net::Request request_to(net::Exchange& exchange, const Passage& passage) {
    net::Request out;
    out.method = exchange.method();
    out.target = passage.target;
    out.headers = passed_request_headers(exchange.request());
    if (passage.front_proxy != nullptr)
        for (const auto& [name, value] : std::exchange(out.headers, {}))
            if (!is_identity_header(*passage.front_proxy, name)) out.headers.add(name, value);
    // Pages are read here.
    if (!passage.prefix.empty()) out.headers.remove("accept-encoding");
    override_headers(passage.headers, &out.headers);
    return out;
}

net::Headers headers_from(const net::ResponseStream& answer, const Passage& passage) {
    net::Headers out = passed_response_headers(answer.headers());
    const std::string location(out.get("location"));
    if (!location.empty() && !passage.prefix.empty())
        out.set("location", passed_location(location, passage.host, passage.prefix));
    return out;
}

base::Task<void> send_back(std::shared_ptr<net::Exchange> exchange, std::string piece) {
    const flow::PhaseScope phase(flow::Phase::kClient);
    const auto bytes = net::share(std::move(piece));
    for (;;) {
        const auto sent = exchange->write(bytes);
        if (sent) break;
        // Other streams of its connection hold what it may keep.
        if (sent.error().code != base::Code::kResourceExhausted) co_return sent.error();
        CO_TRY_VOID(co_await base::sleep_for(kConnectionIsFull));
    }
    if (exchange->queued_bytes() > kMostUnsent)
        CO_TRY_VOID(co_await exchange->drained(kMostUnsent / 2));
    co_return base::Status();
}

base::Task<std::optional<std::string>> receive(std::shared_ptr<net::Exchange> exchange) {
    const flow::PhaseScope phase(flow::Phase::kBody);
    co_return co_await exchange->read_some();
}

// The client's bytes, until it has sent all or is gone.
base::Task<void> upload(std::shared_ptr<net::Exchange> exchange,
                        std::shared_ptr<net::DuplexStream> server) {
    for (;;) {
        CO_TRY(auto piece, co_await receive(exchange));
        if (!piece) break;
        CO_TRY_VOID(server->write(std::move(*piece)));
        CO_TRY_VOID(co_await server->drained(kMostUnsent));
    }
    server->finish();
    co_return base::Status();
}

// After an upgrade: the server's bytes.
base::Task<void> download(std::shared_ptr<net::Exchange> exchange,
                          std::shared_ptr<net::DuplexStream> server) {
    for (;;) {
        auto piece = co_await server->read_some();
        if (!piece || !*piece) break;
        if (auto sent = co_await send_back(exchange, std::move(**piece)); !sent) break;
    }
    exchange->finish();
    co_return base::Status();
}

base::Task<void> upload_then_leave(std::shared_ptr<net::Exchange> exchange,
                                   std::shared_ptr<net::DuplexStream> server, base::Timer* timer) {
    (void)co_await upload(exchange, server);
    server->finish();
    timer->after(kFarewell, [weak = std::weak_ptr<net::DuplexStream>(server)] {
        if (auto late = weak.lock()) late->cancel();
    });
    co_return base::Status();
}

void cancel_with(net::Exchange& exchange, const std::shared_ptr<net::ResponseStream>& stream) {
    exchange.on_close([weak = std::weak_ptr<net::ResponseStream>(stream)] {
        if (auto unwanted = weak.lock()) unwanted->cancel();
    });
}

// Until the answer's headers are in.
base::Task<void> wait_for_answer(base::Loop* loop, std::shared_ptr<net::DuplexStream> server,
                                 base::Millis patience) {
    base::Timer timer(*loop);
    bool late = false;
    timer.after(patience, [&late, weak = std::weak_ptr<net::DuplexStream>(server)] {
        late = true;
        if (auto slow = weak.lock()) slow->cancel();
    });
    const auto answered = co_await server->answered();
    if (!answered && late) co_return base::deadline_exceeded("timed out waiting for a response");
    co_return answered;
}

// The rest of an answer that has begun.
base::Task<void> pass_body(std::shared_ptr<net::Exchange> exchange,
                           std::shared_ptr<net::ResponseStream> answer) {
    for (;;) {
        auto piece = co_await answer->read_some();
        if (!piece) {
            exchange->reset(net::ResetCode::kInternalError);
            co_return base::Status();
        }
        if (!*piece) break;
        if (auto sent = co_await send_back(exchange, std::move(**piece)); !sent)
            co_return base::Status();
    }
    exchange->finish(answer->trailers());
    co_return base::Status();
}

// A page, with the links of its first kWhole bytes rewritten.
base::Task<void> pass_page(std::shared_ptr<net::Exchange> exchange,
                           std::shared_ptr<net::ResponseStream> answer, const Passage* passage) {
    std::string page;
    while (page.size() < kWhole) {
        CO_TRY(const auto piece, co_await answer->read_some());
        if (!piece) break;
        page += *piece;
    }
    net::Headers headers = headers_from(*answer, *passage);
    headers.remove("content-length");
    exchange->start(answer->status(), std::move(headers));
    const bool is_whole = page.size() < kWhole;
    page = passed_page(page, passage->host, passage->prefix);
    if (!page.empty()) (void)co_await send_back(exchange, std::move(page));
    if (!is_whole) co_return co_await pass_body(exchange, answer);
    exchange->finish();
    co_return base::Status();
}

base::Task<void> pass_response(std::shared_ptr<net::Exchange> exchange,
                               std::shared_ptr<net::ResponseStream> answer,
                               const Passage* passage) {
    if (passage->rejects_redirects && answer->status() / 100 == 3 &&
        answer->headers().has("location")) {
        answer->cancel();
        exchange->respond(net::Response::of(
            502, "the backend attempted to redirect this request, which is not permitted"));
        co_return base::Status();
    }
    net::Headers headers = headers_from(*answer, *passage);
    co_return co_await pass_back(exchange, answer, std::move(headers));
}

base::Task<void> pass_upgrade(std::shared_ptr<net::Exchange> exchange, Passage passage,
                              base::Loop* loop) {
    // There is none; its end must be in before the connection is anything else.
    CO_TRY_VOID(co_await exchange->read_body(0));
    net::Request request = request_to(*exchange, passage);
    request.headers.set("connection", "Upgrade");
    request.headers.set("upgrade", net::wanted_upgrade(exchange->request()));
    CO_TRY(auto server, co_await passage.client->connect(std::move(request)));
    cancel_with(*exchange, server);
    CO_TRY_VOID(co_await wait_for_answer(loop, server, passage.patience));
    if (server->status() != kSwitchingProtocols) {
        // Only an error is forwarded: a client would resend its credentials after a redirect.
        if (server->status() < 400)
            co_return base::internal_error(
                fmt::format("invalid upgrade response: status code {}", server->status()));
        co_return co_await pass_response(exchange, server, &passage);
    }
    net::Headers headers = passed_response_headers(server->headers());
    headers.set("upgrade", server->headers().get("upgrade"));
    CO_TRY_VOID(net::upgrade(*exchange, std::move(headers)));
    base::Timer farewell(*loop);
    std::vector<base::Task<void>> both;
    both.push_back(upload_then_leave(exchange, server, &farewell));
    both.push_back(download(exchange, server));
    co_await api::run_all(std::move(both));
    co_return base::Status();
}

base::Task<void> answer_meanwhile(std::shared_ptr<net::Exchange> exchange,
                                  std::shared_ptr<net::DuplexStream> server, Passage* passage,
                                  base::Loop* loop) {
    const auto answered = co_await wait_for_answer(loop, server, passage->patience);
    if (!answered) {
        exchange->interrupt(answered.error());  // nobody wants the rest of its body
        co_return answered.error();
    }
    co_return co_await pass_response(exchange, server, passage);
}

// `begun`: of the body, what has been read.
base::Task<void> pass_long_body(std::shared_ptr<net::Exchange> exchange, Passage passage,
                                std::string begun, base::Loop* loop) {
    net::Request request = request_to(*exchange, passage);
    request.headers.set("connection", "close");
    if (!request.headers.has("content-length")) request.headers.set("transfer-encoding", "chunked");
    CO_TRY(auto server, co_await passage.client->connect(std::move(request)));
    cancel_with(*exchange, server);
    CO_TRY_VOID(server->write(std::move(begun)));
    std::vector<base::Task<void>> both;
    both.push_back(upload(exchange, server));
    both.push_back(answer_meanwhile(exchange, server, &passage, loop));
    const auto results = co_await api::run_all(std::move(both));
    co_return results[1];
}

}  // namespace

base::Task<void> pass_back(std::shared_ptr<net::Exchange> exchange,
                           std::shared_ptr<net::ResponseStream> answer, net::Headers headers) {
    exchange->start(answer->status(), std::move(headers));
    co_return co_await pass_body(std::move(exchange), std::move(answer));
}

base::Task<std::shared_ptr<net::ResponseStream>> open_for(std::shared_ptr<net::Exchange> exchange,
                                                          std::shared_ptr<net::HttpClient> client,
                                                          net::Request request,
                                                          base::Millis patience) {
    auto give_up = std::make_shared<net::GiveUp>();
    exchange->on_close([give_up] { give_up->ask(); });
    CO_TRY(auto answer, co_await client->open(std::move(request), patience, give_up));
    cancel_with(*exchange, answer);
    co_return answer;
}

base::Task<void> pass_on(std::shared_ptr<net::Exchange> exchange, Passage passage) {
    base::Loop* loop = &passage.client->loop();
    if (!net::wanted_upgrade(exchange->request()).empty())
        co_return co_await pass_upgrade(exchange, std::move(passage), loop);
    std::string body;
    for (;;) {
        CO_TRY(auto piece, co_await receive(exchange));
        if (!piece) break;
        body += *piece;
        const bool is_long =
            body.size() > kWhole || exchange->request().headers.has("transfer-encoding");
        if (is_long)
            co_return co_await pass_long_body(exchange, std::move(passage), std::move(body), loop);
    }
    net::Request request = request_to(*exchange, passage);
    request.body = net::share(std::move(body));
    CO_TRY(auto answer,
           co_await open_for(exchange, passage.client, std::move(request), passage.patience));
    const auto& told = answer->headers();
    if (!passage.prefix.empty() && told.get("content-type").starts_with("text/html") &&
        !told.has("content-encoding") && !told.has("content-range"))
        co_return co_await pass_page(exchange, answer, &passage);
    co_return co_await pass_response(exchange, answer, &passage);
}

}  // namespace apiserver
