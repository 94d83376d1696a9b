#include "test/support/memory_api.h"

#include "api/status.h"
#include "api/util.h"
#include "apiserver/server.h"
#include "base/random.h"
#include "api/kinds/kind_rules.h"
#include "test/apiserver/live_store.h"
#include "test/client/on_loop.h"
#include "test/support/default_policy.h"

namespace test {
namespace {

std::string stored_at(const api::ResourceInfo& resource, const std::string& key) {
    const auto parts = api::split_key(key);
    return resource.storage_key(parts.namespace_name, parts.name);
}

}  // namespace

struct MemoryApi::Server {
    Server() {
        loop.start();
        on_loop(loop, [this] { return start(); });
    }
    base::Awaitable<void> start() {
        apiserver::ApiServerOptions options;
        options.insecure = true;
        options.disabled_admission = {"DefaultTolerationSeconds", "Priority", "ServiceAccount",
                                      "StorageObjectInUseProtection", "TaintNodesByCondition"};
        api = std::make_unique<apiserver::ApiServer>(loop, store, std::move(options));
        load_default_policy(*store);
        EXPECT_TRUE(api->start());
        EXPECT_TRUE(co_await eventually([this] { return api->ready(); }));
        keep_default_policy(*store);
        for (const auto& entry : store->keys())
            own_keys.insert(entry.first);
    }

    // Kept, so that tests may hold references into what they have found.
    api::ObjectPtr decoded(const api::ResourceInfo& resource, const mvccpb::KeyValue& kv) {
        auto& object = shown[{kv.key(), kv.mod_revision()}];
        if (!object)
            object = apiserver::Cached::make(resource, kv.key(), kv.mod_revision(), kv.value())
                         ->object();
        return object;
    }

    base::Loop loop{"api"};
    std::map<std::pair<std::string, std::int64_t>, api::ObjectPtr> shown;
    std::shared_ptr<LiveStore> store = std::make_shared<LiveStore>();
    std::unique_ptr<apiserver::ApiServer> api;
    std::set<std::string> own_keys;
};

class MemoryApi::Stream final : public api::WatchStream {
  public:
    Stream(std::shared_ptr<api::WatchStream> real, std::function<bool()> is_held)
        : real_(std::move(real)), is_held_(std::move(is_held)) {}

    base::Task<std::optional<api::WatchEvent>> next() override {
        auto event = co_await real_->next();
        while (event && is_held_())
            CO_TRY_VOID(co_await base::sleep_for(base::Millis(2)));
        if (closed_) co_return std::optional<api::WatchEvent>();
        co_return event;
    }
    void cancel() override { real_->cancel(); }
    void close() {
        closed_ = true;
        cancel();
    }

  private:
    std::shared_ptr<api::WatchStream> real_;
    std::function<bool()> is_held_;
    bool closed_ = false;
};

MemoryApi::MemoryApi() : MemoryApi(std::make_unique<Server>()) {}

MemoryApi::MemoryApi(std::unique_ptr<Server> server)
    : ForwardingClient(server->api->make_client(apiserver::User::internal("test"))),
      server_(std::move(server)) {}

MemoryApi::~MemoryApi() {
    on_loop(server_->loop, [this] { return server_->api->stop(base::Millis(0)); });
    server_->loop.run_and_wait([this] { server_->api.reset(); });
}

api::ObjectPtr MemoryApi::put(const std::shared_ptr<api::Message>& object) {
    const auto& resource = api::resource_of(object->GetDescriptor());
    const auto& rules = kinds::rules_of(resource);
    const std::string key = api::key_of(*object);
    const auto old = find(resource, key);
    auto* m = api::mutable_meta(object.get());
    if (m->uid().empty()) m->set_uid(old ? api::meta_of(*old).uid() : base::random_uuid());
    if (!m->has_creationtimestamp())
        *m->mutable_creationtimestamp() = api::to_time(api::wall_now());
    const std::shared_ptr<api::Message> out = api::clone(*object);
    m = api::mutable_meta(out.get());
    m->clear_resourceversion();
    rules.set_defaults(resource, out.get());
    server_->loop.run_and_wait([&] {
        server_->store->set(stored_at(resource, key), rules.encode(resource, *out));
        m->set_resourceversion(std::to_string(server_->store->revision()));
    });
    return out;
}

void MemoryApi::erase(const api::ResourceInfo& resource, const std::string& key) {
    server_->loop.run_and_wait([&] { server_->store->erase(stored_at(resource, key)); });
}

api::ObjectPtr MemoryApi::find(const api::ResourceInfo& resource, const std::string& key) const {
    api::ObjectPtr out;
    server_->loop.run_and_wait([&] {
        const auto& keys = server_->store->keys();
        if (const auto it = keys.find(stored_at(resource, key)); it != keys.end())
            out = server_->decoded(resource, it->second);
    });
    return out;
}

std::vector<api::ObjectPtr> MemoryApi::all(const api::ResourceInfo& resource) const {
    const std::string prefix = resource.storage_key("", "");
    std::vector<api::ObjectPtr> out;
    server_->loop.run_and_wait([&] {
        for (const auto& [key, kv] : server_->store->keys())
            if (key.starts_with(prefix) && !server_->own_keys.contains(key))
                out.push_back(server_->decoded(resource, kv));
    });
    return out;
}

std::optional<base::Error> MemoryApi::refuse(const Call& call) {
    ++calls_[{std::string(call.verb), std::string(call.resource)}];
    return reactor ? reactor(call) : std::nullopt;
}

base::Task<std::shared_ptr<api::WatchStream>> MemoryApi::watch(const api::ResourceInfo& resource,
                                                               std::string ns,
                                                               api::WatchOptions options) {
    const std::int64_t since = std::stoll("0" + options.resource_version);
    CO_TRY(auto real,
           co_await ForwardingClient::watch(resource, std::move(ns), std::move(options)));
    // Also where it expired while the watch was being opened.
    if (since > 0 && since < oldest_) co_return api::expired(since, oldest_);
    auto stream = std::make_shared<Stream>(
        std::move(real), [this, watched = &resource] { return held_ == watched; });
    streams_.push_back(stream);
    co_return std::shared_ptr<api::WatchStream>(std::move(stream));
}

void MemoryApi::close_watches() {
    for (const auto& weak : std::exchange(streams_, {}))
        if (const auto stream = weak.lock()) stream->close();
}

void MemoryApi::expire_history() {
    server_->loop.run_and_wait([this] { oldest_ = server_->store->revision(); });
}

}  // namespace test
