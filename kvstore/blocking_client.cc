#include "kvstore/blocking_client.h"

#include <boost/asio/co_spawn.hpp>
#include <future>
#include <map>
#include <utility>

#include "base/check.h"
#include "kvstore/mvcc/schema.h"

namespace kvstore {
namespace {

namespace pb = etcdserverpb;

using Changes = std::vector<mvccpb::Event>;

template <class T>
base::Awaitable<void> fulfill(base::Task<T> task, std::promise<base::Result<T>> promise) {
    promise.set_value(co_await std::move(task));
}

// In etcd's terms, where "\0" is both the first key and the end of all keys.
WatchOptions keys_under(const std::string& prefix) {
    const std::string zero(1, '\0');
    if (prefix.empty()) return {.key = zero, .range_end = zero};
    return {.key = prefix, .range_end = schema::prefix_end(prefix)};
}

// Without `wants_previous`, the store may be filling Event::previous for another watch.
Changes decode_changes(const WatchUpdate& update, bool wants_previous) {
    Changes out;
    for (const auto& event : update.events) {
        mvccpb::Event& change = out.emplace_back();
        change.set_type(event->is_delete ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
        CHECK(change.mutable_kv()->ParseFromString(event->record));
        if (wants_previous && !event->previous.empty())
            CHECK(change.mutable_prev_kv()->ParseFromString(event->previous));
    }
    return out;
}

}  // namespace

// The loop on which the Client and its Watchers live. Callers wait for each task that they start.
class BlockingClient::Thread {
  public:
    explicit Thread(const Connect& connect) : client_(connect(loop_)) { loop_.start(); }
    ~Thread() {
        loop_.stop();
        loop_.join();
    }
    Thread(const Thread&) = delete;
    Thread& operator=(const Thread&) = delete;

    // Runs `(object->*method)(arguments...)` on the loop.
    template <class T, class Object, class... Parameters, class... Arguments>
    std::future<base::Result<T>> start(Object* object,
                                       base::Task<T> (Object::*method)(Parameters...),
                                       Arguments... arguments) {
        std::promise<base::Result<T>> promise;
        auto result = promise.get_future();
        loop_.post([this, object, method, ... rest = std::move(arguments),
                    p = std::move(promise)]() mutable {
            boost::asio::co_spawn(loop_.context(),
                                  fulfill<T>((object->*method)(std::move(rest)...), std::move(p)),
                                  [](const std::exception_ptr& error) {
                                      if (error) std::rethrow_exception(error);
                                  });
        });
        return result;
    }

    template <class Method, class... Arguments>
    auto call(Method method, Arguments... arguments) {
        Client* const client = client_.get();
        return start(client, method, std::move(arguments)...).get();
    }

    // Returns the watch's ID.
    base::Task<std::int64_t> add_watch(WatchOptions options) {
        CO_TRY(auto watcher, co_await client_->watch(std::move(options)));
        watchers_.emplace(++last_id_, std::move(watcher));
        co_return last_id_;
    }

    base::Task<Changes> next_changes(std::int64_t id, bool wants_previous) {
        for (;;) {
            if (!watchers_.contains(id)) co_return base::cancelled("the watch was cancelled");
            const std::shared_ptr<Watcher> watcher = watchers_.at(id);
            CO_TRY(const WatchUpdate update, co_await watcher->next());
            if (!update.events.empty()) co_return decode_changes(update, wants_previous);
        }
    }

    void cancel_watch(std::int64_t id) {
        loop_.run_and_wait([&] {
            if (const auto found = watchers_.extract(id)) found.mapped()->cancel();
        });
    }

    // Afterwards, neither this nor the store refers to the other.
    void disconnect() {
        loop_.run_and_wait([this] {
            for (const auto& [id, watcher] : std::exchange(watchers_, {}))
                watcher->cancel();
        });
        // The store handles it after the cancellations.
        (void)call(&Client::status);
        loop_.run_and_wait([this] { client_.reset(); });
    }

  private:
    base::Loop loop_{"store-calls"};
    std::shared_ptr<Client> client_;
    std::map<std::int64_t, std::shared_ptr<Watcher>> watchers_;  // those that are not cancelled
    std::int64_t last_id_ = 0;
};

class BlockingClient::Watch final : public BlockingWatch {
  public:
    Watch(std::shared_ptr<Thread> thread, std::int64_t id, bool wants_previous)
        : thread_(std::move(thread)), id_(id), wants_previous_(wants_previous) {}
    ~Watch() override {
        thread_->cancel_watch(id_);
        if (pending_.valid()) pending_.wait();
    }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;

    base::Result<Changes> next(std::optional<base::Millis> timeout) override {
        if (failure_) return *failure_;
        if (!pending_.valid())
            pending_ = thread_->start(thread_.get(), &Thread::next_changes, id_, wants_previous_);
        if (timeout && pending_.wait_for(*timeout) != std::future_status::ready) return Changes();
        auto changes = pending_.get();
        if (!changes) failure_ = changes.error();
        return changes;
    }

    void cancel() override { thread_->cancel_watch(id_); }

  private:
    const std::shared_ptr<Thread> thread_;
    const std::int64_t id_;
    const bool wants_previous_;
    // It outlasts a next() that times out, so that no event is lost.
    std::future<base::Result<Changes>> pending_;
    std::optional<base::Error> failure_;
};

BlockingClient::BlockingClient(const Connect& connect)
    : thread_(std::make_shared<Thread>(connect)) {}

BlockingClient::~BlockingClient() {
    thread_->disconnect();
}

base::Result<std::int64_t> BlockingClient::put(std::string key, std::string value) {
    pb::PutRequest request;
    request.set_key(std::move(key));
    request.set_value(std::move(value));
    TRY(const auto response, put(std::move(request)));
    return response.header().revision();
}

base::Result<std::optional<mvccpb::KeyValue>> BlockingClient::get(std::string key) {
    pb::RangeRequest request;
    request.set_key(std::move(key));
    TRY(auto response, range(std::move(request)));
    if (response.kvs().empty()) return std::optional<mvccpb::KeyValue>();
    return std::optional(std::move(*response.mutable_kvs(0)));
}

base::Result<bool> BlockingClient::erase(std::string key) {
    pb::DeleteRangeRequest request;
    request.set_key(std::move(key));
    TRY(const auto response, delete_range(std::move(request)));
    return response.deleted() > 0;
}

base::Result<pb::RangeResponse> BlockingClient::list(const std::string& prefix) {
    const WatchOptions keys = keys_under(prefix);
    pb::RangeRequest request;
    request.set_key(keys.key);
    request.set_range_end(keys.range_end);
    return range(std::move(request));
}

base::Result<std::unique_ptr<BlockingWatch>> BlockingClient::watch_prefix(
    const std::string& prefix, std::int64_t start_revision) {
    WatchOptions options = keys_under(prefix);
    options.start_revision = start_revision;
    return watch(std::move(options));
}

base::Result<pb::RangeResponse> BlockingClient::range(pb::RangeRequest request) {
    return thread_->call(&Client::range, std::move(request));
}

base::Result<pb::PutResponse> BlockingClient::put(pb::PutRequest request) {
    return thread_->call(&Client::put, std::move(request));
}

base::Result<pb::DeleteRangeResponse> BlockingClient::delete_range(pb::DeleteRangeRequest request) {
    return thread_->call(&Client::delete_range, std::move(request));
}

base::Result<pb::TxnResponse> BlockingClient::txn(pb::TxnRequest request) {
    return thread_->call(&Client::txn, std::move(request));
}

base::Result<pb::CompactionResponse> BlockingClient::compact(pb::CompactionRequest request) {
    return thread_->call(&Client::compact, std::move(request));
}

base::Result<pb::LeaseGrantResponse> BlockingClient::lease_grant(pb::LeaseGrantRequest request) {
    return thread_->call(&Client::lease_grant, std::move(request));
}

base::Result<pb::LeaseRevokeResponse> BlockingClient::lease_revoke(pb::LeaseRevokeRequest request) {
    return thread_->call(&Client::lease_revoke, std::move(request));
}

base::Result<pb::LeaseKeepAliveResponse> BlockingClient::lease_keep_alive(std::int64_t id) {
    return thread_->call(&Client::lease_keep_alive, id);
}

base::Result<pb::StatusResponse> BlockingClient::status() {
    return thread_->call(&Client::status);
}

base::Result<std::unique_ptr<BlockingWatch>> BlockingClient::watch(WatchOptions options) {
    const bool wants_previous = options.previous;
    TRY(const std::int64_t id,
        thread_->start(thread_.get(), &Thread::add_watch, std::move(options)).get());
    return std::unique_ptr<BlockingWatch>(std::make_unique<Watch>(thread_, id, wants_previous));
}

}  // namespace kvstore
