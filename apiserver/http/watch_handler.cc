// GET of a watch.

#include <boost/asio/co_spawn.hpp>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/status.h"
#include "apiserver/custom/converter.h"
#include "apiserver/http/handlers.h"
#include "apiserver/http/partial_metadata.h"
#include "apiserver/operations/read.h"
#include "apiserver/operations/selection.h"
#include "apiserver/operations/watch.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/server.h"
#include "base/random.h"
#include "kinds/table.h"
#include "net/websocket.h"

namespace apiserver {

namespace {

constexpr std::int64_t kMinWatchSeconds = 1800;
// More than anybody waits for, and no more than a timer can count.
constexpr std::int64_t kMaxWatchSeconds = 365 * 24 * 3600;
// Of what waits for the client, before the next event is made.
constexpr std::size_t kPiece = 64 << 10;

const char* type_name(WatchItem::Type type) {
    switch (type) {
        case WatchItem::Type::kAdded:
            return "ADDED";
        case WatchItem::Type::kModified:
            return "MODIFIED";
        case WatchItem::Type::kDeleted:
            return "DELETED";
        case WatchItem::Type::kBookmark:
            return "BOOKMARK";
    }
    return "";
}

// A bookmark is an empty object of the kind that carries only its version.
std::unique_ptr<api::Message> bookmark_object(const RequestContext& context,
                                              const WatchItem& item) {
    std::unique_ptr<api::Message> out(context.resource->prototype().New());
    auto* m = api::mutable_meta(out.get());
    m->set_resourceversion(std::to_string(item.revision));
    if (item.initial_events_end) (*m->mutable_annotations())["k8s.io/initial-events-end"] = "true";
    return out;
}

// Where the events go: into the answer's body one after the other, or each into a message of a
// WebSocket, as browsers ask for them.
struct Sink {
    std::shared_ptr<net::Exchange> exchange;
    std::shared_ptr<net::WebSocket> socket;  // null: the body
    bool is_text = true;

    base::Status send(net::SharedBytes event) const {
        if (!socket) return exchange->write(std::move(event));
        const auto kind = is_text ? net::WebSocketKind::kText : net::WebSocketKind::kBinary;
        return socket->write(kind, std::vector{std::move(event)});
    }
    base::Status send_protobuf(std::string frame) const {
        constexpr std::size_t kLength = 4;  // a message has its own
        if (socket) frame.erase(0, kLength);
        return send(net::share(std::move(frame)));
    }
    void finish() const { socket ? socket->close() : exchange->finish(); }
};

// Sends one item. The object's own bytes are shared with every other stream that sends them.
base::Status send_item(const Sink& sink, RequestContext& context, const WatchItem& item,
                       bool* first_table) {
    const bool bookmark = item.type == WatchItem::Type::kBookmark;
    api::TypeMeta type;
    if (bookmark) type = {context.resource->api_version(), std::string(context.resource->kind)};
    const bool protobuf = context.accepted.format == Format::kProtobuf;
    if (protobuf && context.accepted.as.empty()) {
        net::SharedBytes object =
            bookmark ? net::share(api::encode_envelope(type, *bookmark_object(context, item)))
                     : item.object->protobuf();
        return sink.send_protobuf(api::protobuf_watch_frame(type_name(item.type), *object));
    }
    if (!bookmark && context.accepted.as.empty())
        return sink.send(item.object->json_event(type_name(item.type)));
    const api::ObjectPtr object = bookmark ? bookmark_object(context, item) : item.object->object();
    if (protobuf)
        return sink.send_protobuf(
            api::protobuf_watch_frame(type_name(item.type), partial_metadata_envelope(*object)));
    std::string body;
    if (context.accepted.as == "Table") {
        const std::string meta =
            "{\"resourceVersion\":\"" +
            std::to_string(bookmark ? item.revision : item.object->revision()) + "\"}";
        auto options = table_options(context);
        // Columns are told once; the client remembers them.
        options.without_columns = !std::exchange(*first_table, false);
        body = kinds::table_json(*context.resource, {object}, meta, options);
    } else if (!context.accepted.as.empty()) {
        body = kinds::partial_metadata_json(*object);
    } else {
        body = api::to_json(*object, type);
    }
    return sink.send(net::share(api::json_watch_frame(type_name(item.type), body)));
}

base::Status send_error(const Sink& sink, const RequestContext& context, const base::Error& error) {
    const auto status = api::to_status(error);
    if (context.accepted.format == Format::kProtobuf)
        return sink.send_protobuf(
            api::protobuf_watch_frame("ERROR", api::encode_envelope({"v1", "Status"}, status)));
    return sink.send(
        net::share(api::json_watch_frame("ERROR", api::to_json(status, {"v1", "Status"}))));
}

base::Result<CacheWatch::Options> watch_options(const RequestContext& context,
                                                std::int64_t* version) {
    const auto& info = context.info;
    CacheWatch::Options out;
    out.resource = context.resource;
    TRY(out.selection, Selection::parse(*context.resource, info.namespace_, info.name,
                                        info.param("labelSelector"), info.param("fieldSelector")));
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

base::Task<Sink> open_sink(std::shared_ptr<RequestContext> context) {
    Sink sink;
    sink.exchange = context->exchange;
    sink.is_text = context->accepted.format != Format::kProtobuf;
    if (net::wants_websocket(sink.exchange->request())) {
        const auto offered = offered_protocols(sink.exchange->header("sec-websocket-protocol"));
        std::string protocol = offered.empty() ? std::string() : offered.front();
        auto socket = co_await net::WebSocket::accept(sink.exchange, std::move(protocol));
        if (!socket) co_return api::bad_request(socket.error().message);
        sink.socket = std::move(*socket);
        co_return sink;
    }
    net::Headers headers{{"content-type", context->accepted.content_type(true)},
                         {"cache-control", "no-cache, private"}};
    if (sink.is_text) headers.set("content-type", "application/json");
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

// Until the watch is over or the client reads no more.
base::Task<void> send_all(Sink sink, std::shared_ptr<RequestContext> context,
                          std::shared_ptr<CacheWatch> watch, bool bookmarks) {
    auto& exchange = *context->exchange;
    bool first_table = true;
    base::Status sent;
    const auto send = [&](const WatchItem& item) {
        if (item.type != WatchItem::Type::kBookmark || bookmarks)
            sent = send_item(sink, *context, item, &first_table);
        if (!sent) watch->cancel();
    };
    const auto send_ready = [&] {
        while (exchange.queued_bytes() <= kPiece) {
            const auto item = watch->take();
            if (!item) return;
            send(*item);
        }
    };
    for (;;) {
        watch->offer_to([&](const WatchItem& offered) {
            if (exchange.queued_bytes() > kPiece) return false;
            send(offered);
            return true;
        });
        const auto item = co_await watch->next();
        watch->offer_to(nullptr);
        if (!item) break;
        send(*item);
        send_ready();
        if (sent && exchange.queued_bytes() > kPiece) {
            if (auto drained = co_await exchange.drained(kPiece / 2); !drained)
                co_return base::Status();
        }
    }
    if (!sent) {
        exchange.reset(net::ResetCode::kEnhanceYourCalm);
        co_return base::Status();
    }
    if (!watch->ended())
        if (!send_error(sink, *context, watch->ended().error())) co_return base::Status();
    sink.finish();
    co_return base::Status();
}

}  // namespace

base::Task<void> handle_watch(ApiServer& server, std::shared_ptr<RequestContext> context) {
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
    seconds = std::min(seconds, kMaxWatchSeconds);
    // Spread, so that clients that began together do not come back together.
    if (seconds == 0)
        seconds =
            kMinWatchSeconds + static_cast<std::int64_t>(base::entropy64() % kMinWatchSeconds);
    // "" means the newest state there is, "0" any.
    if (context->info.param("resourceVersion").empty()) {
        CO_TRY_VOID(co_await server.caches().wait_fresh());
    } else if (version > 0) {
        CO_TRY_VOID(co_await wait_for_version(server.caches(), version));
    }
    if (version == 0 && !options.initial_events) options.since = server.caches().revision();
    const bool bookmarks = options.bookmarks;
    auto opened = CacheWatch::open(server.loop(), server.caches().of(*context->resource),
                                   server.caches().revision(), std::move(options));
    CO_TRY(const Sink sink, co_await open_sink(context));
    if (!opened) {
        if (auto sent = send_error(sink, *context, opened.error()); sent) sink.finish();
        co_return base::Status();
    }
    std::shared_ptr<CacheWatch> watch = std::move(*opened);
    context->exchange->on_close([weak = std::weak_ptr<CacheWatch>(watch)] {
        if (auto w = weak.lock()) w->cancel();
    });
    base::Timer timeout(server.loop());
    timeout.after(std::chrono::seconds(seconds), [weak = std::weak_ptr<CacheWatch>(watch)] {
        if (auto w = weak.lock()) w->cancel();
    });
    // So that the next watch begins where this one ends, also where nothing has happened.
    base::Timer farewell(server.loop());
    if (bookmarks)
        farewell.after(std::chrono::seconds(seconds) - base::Millis(500),
                       [w = watch.get()] { w->add_bookmark(); });
    server.track(watch, context->resource);
    if (sink.socket)
        boost::asio::co_spawn(server.loop().context(), listen(sink.socket, watch),
                              [](const std::exception_ptr&) {});
    co_return co_await send_all(sink, context, watch, bookmarks);
}

}  // namespace apiserver
