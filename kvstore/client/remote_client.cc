#include "kvstore/client/remote_client.h"

#include <cstdio>
#include <set>
#include <tuple>

#include "base/log.h"
#include "kvstore/client/drained.h"
#include "kvstore/errors.h"
#include "kvstore/client/kine.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {

constexpr base::Millis kRetryPause{100};
// Until a watch's own events have mostly said how far the store is.
constexpr base::Millis kMarkPause{50};
constexpr const char* kKineLeases = "kine keeps no leases, only a time to live for each write";

// Whether progress that was asked for comes behind the events before it (etcd #15220).
bool has_ordered_progress(const std::string& version) {
    int major = 0;
    int minor = 0;
    int patch = 0;
    if (std::sscanf(version.c_str(), "%d.%d.%d", &major, &minor, &patch) != 3) return false;
    return std::tuple(major, minor, patch) >= std::tuple(3, 5, 13);
}

std::shared_ptr<const Event> to_event(mvccpb::Event* from) {
    auto event = std::make_shared<Event>();
    event->is_delete = from->type() == mvccpb::Event::DELETE;
    event->record = from->kv().SerializeAsString();
    event->key = std::move(*from->mutable_kv()->mutable_key());
    if (from->has_prev_kv()) event->previous = from->prev_kv().SerializeAsString();
    return event;
}

class RemoteWatcher final : public Watcher {
  public:
    RemoteWatcher(std::shared_ptr<net::GrpcClientStream> stream, std::int64_t created)
        : stream_(std::move(stream)), created_(created) {}
    ~RemoteWatcher() override { stream_->cancel(); }

    base::Task<WatchUpdate> next() override {
        auto stream = stream_;
        CO_TRY(auto message, co_await stream->read());
        if (!message) co_return base::unavailable("the datastore closed the watch");
        pb::WatchResponse response;
        if (!response.ParseFromString(*message))
            co_return base::internal_error("cannot decode the datastore's Watch response");
        if (response.compact_revision() > 0) co_return errors::compacted();
        if (response.canceled())
            co_return base::unavailable("the datastore cancelled the watch: " +
                                        response.cancel_reason());
        WatchUpdate update;
        // The header says how far the store is, though more events may follow.
        update.revision = response.events().empty()
                              ? response.header().revision()
                              : response.events().rbegin()->kv().mod_revision();
        for (auto& event : *response.mutable_events())
            update.events.push_back(to_event(&event));
        co_return update;
    }
    void cancel() override { stream_->cancel(); }
    std::int64_t created_revision() const override { return created_; }

    void request_progress() {
        pb::WatchRequest request;
        request.mutable_progress_request();
        if (auto sent = stream_->write(request.SerializeAsString()); !sent)
            LOG_DEBUG("kvstore", "cannot request watch progress: {}", sent.error().message);
    }

  private:
    std::shared_ptr<net::GrpcClientStream> stream_;
    std::int64_t created_;
};

class RemoteClient final : public Client {
  public:
    RemoteClient(base::Loop& loop, RemoteClientOptions options)
        : timeout_(options.timeout),
          endpoint_count_(options.endpoints.size()),
          dialect_(options.allows_kine ? Dialect::kUnknown : Dialect::kEtcd),
          channel_(loop, channel_options(options)),
          mark_(loop) {}

    base::Task<pb::RangeResponse> range(pb::RangeRequest r) override {
        // kine rejects the option.
        if (dialect_ != Dialect::kEtcd) r.set_serializable(false);
        return read<pb::RangeResponse>("/etcdserverpb.KV/Range", r.SerializeAsString());
    }
    base::Task<pb::PutResponse> put(pb::PutRequest r) override {
        return write<pb::PutResponse>("/etcdserverpb.KV/Put", r.SerializeAsString());
    }
    base::Task<pb::DeleteRangeResponse> delete_range(pb::DeleteRangeRequest r) override {
        return write<pb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange",
                                              r.SerializeAsString());
    }
    base::Task<pb::TxnResponse> txn(pb::TxnRequest r) override {
        return dialect_ == Dialect::kEtcd ? send_txn(r) : adapt_txn(std::move(r));
    }
    base::Task<pb::CompactionResponse> compact(pb::CompactionRequest r) override {
        return write<pb::CompactionResponse>("/etcdserverpb.KV/Compact", r.SerializeAsString());
    }
    base::Task<pb::LeaseGrantResponse> lease_grant(pb::LeaseGrantRequest r) override {
        return write<pb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant",
                                             r.SerializeAsString());
    }
    base::Task<pb::LeaseRevokeResponse> lease_revoke(pb::LeaseRevokeRequest r) override {
        if (dialect_ == Dialect::kKine) co_return base::not_found(kKineLeases);
        std::string request = r.SerializeAsString();
        co_return co_await write<pb::LeaseRevokeResponse>("/etcdserverpb.Lease/LeaseRevoke",
                                                          std::move(request));
    }
    // A drained member still responds, so nothing else moves the channel away from it.
    base::Task<pb::StatusResponse> status() override {
        const std::string path = "/etcdserverpb.Maintenance/Status";
        const std::string request;
        for (std::size_t asked = 1;; ++asked) {
            auto response = co_await read<pb::StatusResponse>(path, request);
            if (response && dialect_ == Dialect::kUnknown)
                dialect_ = is_from_kine(*response) ? Dialect::kKine : Dialect::kEtcd;
            // It needs no leader to serve.
            if (response && dialect_ == Dialect::kKine) response->set_leader(1);
            if (!response || !is_drained(*response) || asked >= endpoint_count_) co_return response;
            channel_.rotate();
        }
    }

    base::Task<pb::LeaseKeepAliveResponse> lease_keep_alive(std::int64_t id) override {
        if (dialect_ == Dialect::kKine) co_return base::not_found(kKineLeases);
        CO_TRY(auto stream, co_await channel_.open("/etcdserverpb.Lease/LeaseKeepAlive", timeout_));
        pb::LeaseKeepAliveRequest request;
        request.set_id(id);
        CO_TRY_VOID(stream->write(request.SerializeAsString()));
        stream->half_close();
        CO_TRY(auto message, co_await stream->read());
        pb::LeaseKeepAliveResponse response;
        if (!message || !response.ParseFromString(*message))
            co_return base::internal_error("cannot decode the datastore's LeaseKeepAlive response");
        co_return response;
    }

    base::Task<std::shared_ptr<Watcher>> watch(WatchOptions options) override {
        if (options.progress) {
            CO_TRY(const auto store, co_await status());
            marked_key_ = has_ordered_progress(store.version()) ? "" : options.key;
        }
        net::Headers metadata{{"hasleader", "true"}};
        CO_TRY(auto stream,
               co_await channel_.open("/etcdserverpb.Watch/Watch", timeout_, std::move(metadata)));
        pb::WatchRequest request;
        auto* create = request.mutable_create_request();
        create->set_key(options.key);
        create->set_range_end(options.range_end);
        create->set_start_revision(options.start_revision);
        create->set_prev_kv(options.previous);
        create->set_progress_notify(options.progress);
        CO_TRY_VOID(stream->write(request.SerializeAsString()));
        CO_TRY(auto message, co_await stream->read());
        pb::WatchResponse created;
        if (!message || !created.ParseFromString(*message))
            co_return base::internal_error("cannot decode the datastore's Watch response");
        if (created.compact_revision() > 0) co_return errors::compacted();
        if (!created.created() || created.canceled())
            co_return base::unavailable("the datastore rejected the watch: " +
                                        created.cancel_reason());
        auto watcher =
            std::make_shared<RemoteWatcher>(std::move(stream), created.header().revision());
        if (options.progress) progress_.push_back(watcher);
        co_return std::shared_ptr<Watcher>(std::move(watcher));
    }

    void request_progress() override {
        if (!marked_key_.empty()) return mark_soon();
        std::erase_if(progress_, [](const auto& weak) { return weak.expired(); });
        for (const auto& weak : progress_)
            weak.lock()->request_progress();
    }

  private:
    enum class Dialect { kUnknown, kEtcd, kKine };  // the first status() tells

    static net::GrpcChannelOptions channel_options(const RemoteClientOptions& options) {
        net::GrpcChannelOptions out;
        out.endpoints = options.endpoints;
        out.tls = options.tls;
        // As etcd's own client: the store decides how large answers are, and a thousand events of
        // a megabyte each may come at once.
        out.max_message = INT32_MAX;
        return out;
    }

    base::Task<pb::TxnResponse> send_txn(const pb::TxnRequest& r) {
        return write<pb::TxnResponse>("/etcdserverpb.KV/Txn", r.SerializeAsString());
    }

    base::Task<pb::TxnResponse> adapt_txn(pb::TxnRequest r) {
        if (dialect_ == Dialect::kUnknown) CO_TRY_VOID(co_await status());
        if (dialect_ == Dialect::kEtcd) co_return co_await send_txn(r);
        KineCalls calls{.range = std::bind_front(&RemoteClient::range, this),
                        .txn = std::bind_front(&RemoteClient::send_txn, this)};
        co_return co_await run_on_kine(std::move(calls), std::move(r));
    }

    // Its event comes behind all others, and says how far the store was.
    void mark_soon() {
        if (std::exchange(marking_, true)) return;
        mark_.after(kMarkPause, [this] {
            marking_ = false;
            pb::PutRequest request;
            request.set_key(marked_key_);
            channel_.call_async("/etcdserverpb.KV/Put", request.SerializeAsString(), timeout_, {},
                                [](const base::Result<std::string>&) {});
        });
    }

    template <class T>
    base::Task<T> once(std::string path, std::string message) {
        CO_TRY(std::string bytes, co_await channel_.call(path, std::move(message), timeout_));
        T response;
        if (!response.ParseFromString(bytes))
            co_return base::internal_error("cannot decode the datastore's response to " + path);
        co_return response;
    }

    // Until the deadline: a member without a leader, or one that stopped, is not the end.
    template <class T>
    base::Task<T> read(std::string path, std::string message) {
        const auto until = std::chrono::steady_clock::now() + timeout_;
        for (;;) {
            auto answer = co_await once<T>(path, message);
            if (answer || answer.error().code != base::Code::kUnavailable ||
                std::chrono::steady_clock::now() >= until)
                co_return answer;
            channel_.rotate();
            CO_TRY_VOID(co_await base::sleep_for(kRetryPause));
        }
    }

    template <class T>
    base::Task<T> write(std::string path, std::string message) {
        const auto until = std::chrono::steady_clock::now() + timeout_;
        for (;;) {
            auto answer = co_await once<T>(path, message);
            if (answer || net::maybe_processed(answer.error()) ||
                std::chrono::steady_clock::now() >= until)
                co_return answer;
            CO_TRY_VOID(co_await base::sleep_for(kRetryPause));
        }
    }

    base::Millis timeout_;
    std::size_t endpoint_count_;
    Dialect dialect_;
    net::GrpcChannel channel_;
    std::vector<std::weak_ptr<RemoteWatcher>> progress_;
    std::string marked_key_;  // "": the store tells of progress itself
    base::Timer mark_;
    bool marking_ = false;
};

}  // namespace

std::shared_ptr<Client> make_remote_client(base::Loop& loop, RemoteClientOptions options) {
    CHECK(!options.endpoints.empty());
    return std::make_shared<RemoteClient>(loop, std::move(options));
}

}  // namespace kvstore
