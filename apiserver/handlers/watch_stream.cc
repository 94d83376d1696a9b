#include "apiserver/handlers/watch_stream.h"

#include <fmt/format.h>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/kinds/table.h"
#include "api/status.h"
#include "apiserver/flow/flow_control.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/http/partial_metadata.h"
#include "apiserver/http/pod_network.h"
#include "apiserver/worker.h"
#include "base/clock.h"
#include "net/flush.h"

namespace apiserver {
namespace {

// No further event is encoded while more than this waits for the client.
constexpr std::size_t kMaxUnsent = 64 << 10;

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
class WatchResponse final : public flow::Consumer {
  public:
    WatchResponse(WatchSet& set, RequestContext& context, WatchSink sink)
        : Consumer(context.ticket->watch_payer()),
          set_(set),
          sink_(std::move(sink)),
          trail_(std::move(context.trail)),
          long_running_(std::move(context.long_running)),
          is_protobuf_(context.accepted.format == Format::kProtobuf),
          is_own_(context.ticket->is_own()),
          is_pod_network_(context.is_pod_network) {
        if (context.accepted.as == "Table")
            table_ = std::make_unique<kinds::TableOptions>(table_options(context));
        else if (!context.accepted.as.empty())
            partial_ = context.accepted.as_version == "v1" ? "v1" : "v1beta1";
    }
    ~WatchResponse() override {
        if (trail_) trail_->end();
    }
    WatchResponse(const WatchResponse&) = delete;
    WatchResponse& operator=(const WatchResponse&) = delete;

    void attach(std::shared_ptr<CacheWatch> watch) {
        watch_ = std::move(watch);
        watch_->offer_to([this](const WatchItem& item) {
            // If the last bookmark waited for a turn, the watch's timeout could drop it.
            if (!has_room() || (item.object && !may_run())) return false;
            const base::Charging charging(shared_from_this());
            return send(item);
        });
        // A client that does not read would keep pump() waiting for ever.
        watch_->on_end([this] {
            if (waits_for_client_)
                enqueue([this] {
                    if (!watch_->has_items()) finish(watch_->ended());
                });
        });
        sink_.exchange->on_close([weak = std::weak_ptr(watch_)] {
            if (const auto open = weak.lock()) open->cancel();
        });
    }

    void finish(const base::Status& why) {
        if (std::exchange(finished_, true)) return;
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

    // Sends until the watch is idle or over. With `initial_only`, later items get a task of their
    // own.
    static base::Awaitable<void> pump(std::shared_ptr<WatchResponse> self, bool initial_only) {
        CacheWatch& watch = *self->watch_;
        if (!initial_only) base::charge_to(self);
        while (!self->failed_) {
            if (!self->has_room()) net::flush(*self->sink_.exchange);
            if (self->finished_) co_return;
            if (!watch.has_items() && !watch.is_idle()) break;
            if (watch.is_idle()) co_return self->sleep();
            if (initial_only && !watch.is_starting()) co_return self->resume();
            if (!self->has_room()) {
                const flow::PhaseScope phase(flow::Phase::kClient);
                self->waits_for_client_ = true;
                const auto drained = co_await self->sink_.exchange->drained(kMaxUnsent / 2);
                self->waits_for_client_ = false;
                if (!drained) co_return;
            } else if (base::turn_is_over()) {
                co_await base::yield();
            } else if (const auto item = watch.take()) {
                self->send(*item);
            } else if (watch.has_items()) {
                co_await watch.prepare();
            }
        }
        self->finish(watch.ended());
    }

    flow::Holding holding() const override {
        // The watch, its selectors and its stream, as measured.
        constexpr std::size_t kIdleBytes = 3 << 10;
        const std::size_t backlog = watch_->backlog_bytes();
        const bool is_cheap = backlog > kMaxUnsent && !is_own_;
        return {kIdleBytes + backlog, is_cheap ? flow::RetryCost::kLow : flow::RetryCost::kHigh};
    }

    void shed() override {
        unlink();
        ++payer_.usage->current.rejected;
        watch_->cut_off();
    }

  private:
    std::shared_ptr<WatchResponse> shared() {
        return std::static_pointer_cast<WatchResponse>(shared_from_this());
    }

    void sleep() {
        watch_->when_ready([self = shared()](int) { self->resume(); });
    }

    // In a later turn, and so off the stack of the watch, which pump() may destroy. Usually there
    // are only a few items, which need no coroutine.
    void resume() {
        enqueue([this] {
            while (!failed_ && !finished_ && has_room() && !base::turn_is_over()) {
                if (watch_->is_idle()) return sleep();
                if (!watch_->has_items()) return finish(watch_->ended());
                const auto item = watch_->take();
                if (!item) break;
                send(*item);
            }
            set_.tasks().spawn("watch", pump(shared(), false));
        });
    }

    bool has_room() const { return sink_.exchange->queued_bytes() <= kMaxUnsent; }

    bool send(const WatchItem& item) {
        if (item.type == WatchItem::Type::kBookmark && !watch_->options().bookmarks) return true;
        if (!is_pod_network_ || !item.object) return write(frame_of(item));
        WatchItem reduced = item;
        reduced.object = pod_network_of(item.object);
        return write(frame_of(reduced));
    }

    // An object's own frame is shared with every other stream that sends it.
    net::SharedBytes frame_of(const WatchItem& item) {
        const char* const type = type_name(item.type);
        if (item.object && partial_ == nullptr && !table_)
            return is_protobuf_ ? item.object->protobuf_event(type) : item.object->json_event(type);
        const api::ResourceInfo& resource = *watch_->options().resource;
        const api::ObjectPtr object =
            item.object ? item.object->object() : bookmark_object(resource, item);
        const api::TypeMeta meta{resource.api_version(), std::string(resource.kind)};
        if (is_protobuf_)
            return net::share(api::protobuf_watch_frame(
                type, partial_ != nullptr ? partial_metadata_envelope(*object, partial_)
                                          : api::encode_envelope(meta, *object)));
        if (!table_)
            return net::share(api::json_watch_frame(
                type, partial_ != nullptr ? kinds::partial_metadata_json(*object, partial_)
                                          : api::to_json(*object, meta)));
        const std::string list_meta = fmt::format(
            R"({{"resourceVersion":"{}"}})", item.object ? item.object->revision() : item.revision);
        table_->now = base::system_now();
        const std::string table = kinds::table_json(resource, {object}, list_meta, *table_);
        // The client remembers the columns.
        table_->without_columns = true;
        return net::share(api::json_watch_frame(type, table));
    }

    // After a failure nothing more is written, since the client would miss an event.
    bool write(net::SharedBytes frame) {
        constexpr std::size_t kLengthPrefix = 4;  // a WebSocket message has its own length
        if (failed_) return false;
        payer_.usage->current.bytes += static_cast<double>(frame->size());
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
    const char* partial_ = nullptr;  // the version of PartialObjectMetadata, if that is sent
    bool is_own_;
    bool is_pod_network_;
    bool failed_ = false;
    bool finished_ = false;
    bool waits_for_client_ = false;
};

}  // namespace

base::Awaitable<void> stream_watch(Worker& server, std::shared_ptr<RequestContext> context,
                                   WatchSink sink,
                                   base::Result<std::shared_ptr<CacheWatch>> watch) {
    auto response = std::make_shared<WatchResponse>(server.watches(), *context, std::move(sink));
    if (!watch) co_return response->finish(watch.error());
    response->attach(std::move(*watch));
    server.flow().add_watch(*response);
    co_await WatchResponse::pump(std::move(response), true);
}

}  // namespace apiserver
