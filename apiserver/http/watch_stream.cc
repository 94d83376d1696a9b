#include "apiserver/http/watch_stream.h"

#include <fmt/format.h>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/status.h"
#include "apiserver/http/partial_metadata.h"
#include "kinds/table.h"
#include "net/flush.h"

namespace apiserver {
namespace {

// No further event is encoded while more than this waits for the client.
constexpr std::size_t kMaxUnsent = 64 << 10;
// One turn of a busy loop brings more changes than that. So a watch with a backlog of changes
// flushes its connection itself, this often in a turn. The initial state yields to other requests.
constexpr int kFlushesPerTurn = 64;

const char* type_name(WatchItem::Type type) {
    static constexpr const char* kNames[] = {"ADDED", "MODIFIED", "DELETED", "BOOKMARK"};
    return kNames[static_cast<std::size_t>(type)];
}

// A bookmark is an empty object of the kind that carries only its version.
api::ObjectPtr bookmark_object(const api::ResourceInfo& resource, const WatchItem& item) {
    std::shared_ptr<api::Message> out(resource.prototype().New());
    auto* m = api::mutable_meta(out.get());
    m->set_resourceversion(std::to_string(item.revision));
    if (item.initial_events_end) (*m->mutable_annotations())["k8s.io/initial-events-end"] = "true";
    return out;
}

// It is owned by its running pump(), or, while the watch is idle, by the watch's wake function.
// Every watch ends, which breaks that cycle.
class WatchResponse {
  public:
    WatchResponse(WatchSet& set, RequestContext& context, WatchSink sink)
        : set_(set),
          sink_(std::move(sink)),
          trail_(std::move(context.trail)),
          long_running_(std::move(context.long_running)),
          is_protobuf_(context.accepted.format == Format::kProtobuf) {
        if (context.accepted.as == "Table")
            table_ = std::make_unique<kinds::TableOptions>(table_options(context));
        else
            is_partial_ = !context.accepted.as.empty();
    }
    ~WatchResponse() {
        if (trail_) trail_->end();
    }
    WatchResponse(const WatchResponse&) = delete;
    WatchResponse& operator=(const WatchResponse&) = delete;

    void attach(std::shared_ptr<CacheWatch> watch) {
        watch_ = std::move(watch);
        watch_->offer_to([this](const WatchItem& item) { return has_room() && send(item); });
        sink_.exchange->on_close([weak = std::weak_ptr(watch_)] {
            if (const auto open = weak.lock()) open->cancel();
        });
    }

    void finish(const base::Status& why) {
        if (!why) {
            const auto status = api::to_status(why.error());
            const api::TypeMeta type{"v1", "Status"};
            write(net::share(
                is_protobuf_
                    ? api::protobuf_watch_frame("ERROR", api::encode_envelope(type, status))
                    : api::json_watch_frame("ERROR", api::to_json(status, type))));
        }
        if (failed_)
            sink_.exchange->reset(net::ResetCode::kEnhanceYourCalm);
        else if (sink_.socket)
            sink_.socket->close();
        else
            sink_.exchange->finish();
    }

    // Sends until the watch is idle or over.
    static base::Awaitable<void> pump(std::shared_ptr<WatchResponse> self) {
        CacheWatch& watch = *self->watch_;
        int flushes_left = 0;
        while (!self->failed_) {
            if (!self->has_room()) {
                const auto drained = co_await self->sink_.exchange->drained(kMaxUnsent / 2);
                if (!drained) co_return;
                flushes_left = kFlushesPerTurn;
            }
            if (watch.is_idle()) {
                watch.when_ready([self](int) { self->set_.tasks().spawn("watch", resume(self)); });
                co_return;
            }
            auto item = co_await watch.next();
            if (!item) break;
            while (item && self->send(*item)) {
                if (!self->has_room() && item->kept && flushes_left-- > 0)
                    net::flush(*self->sink_.exchange);
                item = self->has_room() ? watch.take() : std::nullopt;
            }
        }
        self->finish(watch.ended());
    }

  private:
    static base::Awaitable<void> resume(std::shared_ptr<WatchResponse> self) {
        // Off the stack of the watch, which this may destroy.
        co_await boost::asio::post(boost::asio::use_awaitable);
        co_await pump(std::move(self));
    }

    bool has_room() const { return sink_.exchange->queued_bytes() <= kMaxUnsent; }

    bool send(const WatchItem& item) {
        if (item.type == WatchItem::Type::kBookmark && !watch_->options().bookmarks) return true;
        return write(frame_of(item));
    }

    // An object's own frame is shared with every other stream that sends it.
    net::SharedBytes frame_of(const WatchItem& item) {
        const char* const type = type_name(item.type);
        if (item.object && !is_partial_ && !table_)
            return is_protobuf_ ? item.object->protobuf_event(type) : item.object->json_event(type);
        const api::ResourceInfo& resource = *watch_->options().resource;
        const api::ObjectPtr object =
            item.object ? item.object->object() : bookmark_object(resource, item);
        const api::TypeMeta meta{resource.api_version(), std::string(resource.kind)};
        if (is_protobuf_)
            return net::share(
                api::protobuf_watch_frame(type, is_partial_ ? partial_metadata_envelope(*object)
                                                            : api::encode_envelope(meta, *object)));
        if (!table_)
            return net::share(
                api::json_watch_frame(type, is_partial_ ? kinds::partial_metadata_json(*object)
                                                        : api::to_json(*object, meta)));
        const std::string list_meta = fmt::format(
            R"({{"resourceVersion":"{}"}})", item.object ? item.object->revision() : item.revision);
        table_->now = std::chrono::system_clock::now();
        const std::string table = kinds::table_json(resource, {object}, list_meta, *table_);
        // The client remembers the columns.
        table_->without_columns = true;
        return net::share(api::json_watch_frame(type, table));
    }

    // After a failure nothing more is written, since the client would miss an event.
    bool write(net::SharedBytes frame) {
        constexpr std::size_t kLengthPrefix = 4;  // a WebSocket message has its own length
        if (failed_) return false;
        if (!sink_.socket)
            failed_ = !sink_.exchange->write(std::move(frame));
        else if (is_protobuf_)
            failed_ = !sink_.socket->write(net::WebSocketKind::kBinary,
                                           std::vector{net::share(frame->substr(kLengthPrefix))});
        else
            failed_ =
                !sink_.socket->write(net::WebSocketKind::kText, std::vector{std::move(frame)});
        return !failed_;
    }

    WatchSet& set_;
    WatchSink sink_;
    std::shared_ptr<audit::Trail> trail_;
    std::shared_ptr<LongRunningRequest> long_running_;
    std::shared_ptr<CacheWatch> watch_;
    std::unique_ptr<kinds::TableOptions> table_;  // null unless the client wants a table
    bool is_protobuf_;
    bool is_partial_ = false;
    bool failed_ = false;
};

}  // namespace

base::Awaitable<void> stream_watch(WatchSet& set, std::shared_ptr<RequestContext> context,
                                   WatchSink sink,
                                   base::Result<std::shared_ptr<CacheWatch>> watch) {
    auto response = std::make_shared<WatchResponse>(set, *context, std::move(sink));
    if (!watch) co_return response->finish(watch.error());
    response->attach(std::move(*watch));
    co_await WatchResponse::pump(std::move(response));
}

}  // namespace apiserver
