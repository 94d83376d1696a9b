// GET of a watch.

#include <boost/asio/co_spawn.hpp>
#include <boost/container_hash/hash.hpp>

#include "api/status.h"
#include "apiserver/registry/converter.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/http/answer.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/handlers/watch_stream.h"
#include "apiserver/operations/read.h"
#include "apiserver/operations/selection.h"
#include "apiserver/operations/watch.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/worker.h"
#include "base/random.h"
#include "net/connection.h"
#include "net/websocket.h"

namespace apiserver {

namespace {

// More than anybody waits for, and no more than a timer can count.
constexpr std::int64_t kMaxWatchSeconds = 365 * 24 * 3600;
base::Result<CacheWatch::Options> watch_options(const RequestContext& context,
                                                std::int64_t* version) {
    const auto& info = context.info;
    CacheWatch::Options out;
    out.resource = context.resource;
    TRY(Shard shard, requested_shard(info));
    TRY(out.selection, Selection::parse(*context.resource, info.namespace_, info.name,
                                        info.param("labelSelector"), info.param("fieldSelector"),
                                        std::move(shard)));
    TRY(*version, parse_number(info.param("resourceVersion"), "resourceVersion"));
    out.since = *version;
    out.bookmarks = info.flag("allowWatchBookmarks");
    std::vector<api::FieldError> errors;
    const char* const kMatch = "resourceVersionMatch";
    const std::string match(info.param(kMatch));
    const bool said = !info.param("sendInitialEvents").empty();
    out.initial_events = said ? info.flag("sendInitialEvents") : *version == 0;
    if (said && match != "NotOlderThan")
        errors.push_back(api::FieldError::forbidden(
            kMatch, "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"));
    if (!said && !match.empty())
        errors.push_back(api::FieldError::forbidden(
            kMatch,
            "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided"));
    if (!match.empty() && match != "NotOlderThan")
        errors.push_back(api::FieldError::not_supported(kMatch, match, {"NotOlderThan"}));
    if (!match.empty() && !info.param("continue").empty())
        errors.push_back(api::FieldError::forbidden(
            kMatch, "resourceVersionMatch is forbidden when continue is provided"));
    if (!errors.empty()) return invalid_list_options(errors);
    return out;
}

base::Task<WatchSink> open_sink(std::shared_ptr<RequestContext> context) {
    WatchSink sink;
    sink.exchange = context->exchange;
    // request() would copy all headers, and keep them as long as the watch lasts.
    if (!sink.exchange->header("upgrade").empty() &&
        net::wants_websocket(sink.exchange->request())) {
        const auto offered = offered_protocols(sink.exchange->header("sec-websocket-protocol"));
        std::string protocol = offered.empty() ? std::string() : offered.front();
        auto socket = co_await net::WebSocket::accept(sink.exchange, std::move(protocol));
        if (!socket) co_return api::bad_request(socket.error().message);
        sink.socket = std::move(*socket);
        co_return sink;
    }
    net::Headers headers = headers_of(*context, context->accepted.content_type(true));
    if (context->accepted.format != Format::kProtobuf)
        headers.set("content-type", "application/json");
    sink.exchange->start(200, std::move(headers));
    co_return sink;
}

// Clients of a watch say nothing but that they go.
base::Awaitable<void> listen(std::shared_ptr<net::WebSocket> socket,
                             std::weak_ptr<CacheWatch> watch) {
    for (;;) {
        const auto message = co_await socket->read();
        if (!message || !*message) break;
    }
    if (auto unwanted = watch.lock()) unwanted->cancel();
}

}  // namespace

base::Task<void> handle_watch(Worker& server, std::shared_ptr<RequestContext> context) {
    if (context->accepted.format == Format::kYaml &&
        context->exchange->header("accept").find(',') == std::string_view::npos) {
        const std::vector<std::string> streams{"application/json;stream=watch",
                                               "application/vnd.kubernetes.protobuf;stream=watch"};
        co_return api::not_acceptable(streams);
    }
    std::int64_t version = 0;
    CO_TRY(auto options, watch_options(*context, &version));
    options.convert = server.registry().converter().for_watch(*context->resource);
    CO_TRY(std::int64_t seconds,
           parse_number(context->info.param("timeoutSeconds"), "timeoutSeconds"));
    // Spread, so that clients that began together do not come back together.
    if (const std::int64_t least = server.options().flow.min_watch_seconds; seconds == 0)
        seconds = least == 0 ? kMaxWatchSeconds
                             : least + (static_cast<std::int64_t>(base::entropy64() >> 1) % least);
    seconds = std::min(seconds, kMaxWatchSeconds);
    // "" means the newest state there is, "0" any.
    if (context->info.param("resourceVersion").empty()) {
        CO_TRY_VOID(co_await server.caches().wait_fresh());
    } else if (version > 0) {
        CO_TRY_VOID(co_await wait_for_version(server.caches(), version));
    }
    // Clients retry a rejected request by themselves, unlike an error event.
    CO_TRY_VOID(server.caches().of(*context->resource).check_watchable());
    if (server.stopping())
        co_return api::too_many_requests("The apiserver is shutting down, please try again later.",
                                         1);
    if (version == 0 && !options.initial_events) options.since = server.caches().revision();
    options.timeout = std::chrono::seconds(seconds);
    options.is_urgent = context->ticket->is_own();
    // By connection, because all pods of a DaemonSet, such as kube-proxy, are one user.
    options.bookmark_group = std::hash<std::string>()(context->user.name);
    if (const auto connection = net::account_of(*context->exchange))
        boost::hash_combine(options.bookmark_group, connection.get());
    auto opened = CacheWatch::open(server.watches(), server.caches().of(*context->resource),
                                   server.caches().revision(), std::move(options));
    CO_TRY(const WatchSink sink, co_await open_sink(context));
    if (opened && sink.socket) {
        const base::Charging nobody(nullptr);  // it outlives the request
        boost::asio::co_spawn(server.loop().context(), listen(sink.socket, *opened),
                              [](const std::exception_ptr&) {});
    }
    co_await stream_watch(server, context, sink, std::move(opened));
    co_return base::Status();
}

}  // namespace apiserver
