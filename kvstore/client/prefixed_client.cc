#include "kvstore/client/prefixed_client.h"

#include "base/check.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {

// Undoes prefixed_key() for the results of one request.
class KeyRestorer {
  public:
    KeyRestorer(std::size_t prefix_bytes, std::string_view requested)
        : prefix_bytes_(prefix_bytes),
          root_(requested.starts_with(kRegistryPrefix) ? kRegistryPrefix : "") {}

    void restore(std::string* key) const { key->replace(0, prefix_bytes_, root_); }
    void restore(pb::RangeResponse* response) const {
        for (auto& kv : *response->mutable_kvs())
            restore(kv.mutable_key());
    }
    void restore(Event* event) const {
        restore(&event->key);
        for (std::string* record : {&event->record, &event->previous}) {
            mvccpb::KeyValue kv;
            if (record->empty() || !kv.ParseFromString(*record)) continue;
            kv.set_key(event->key);
            *record = kv.SerializeAsString();
        }
    }

  private:
    std::size_t prefix_bytes_;
    std::string_view root_;
};

class PrefixedWatcher final : public Watcher {
  public:
    PrefixedWatcher(std::shared_ptr<Watcher> inner, KeyRestorer keys)
        : inner_(std::move(inner)), keys_(keys) {}

    base::Task<WatchUpdate> next() override {
        const KeyRestorer keys = keys_;
        CO_TRY(WatchUpdate update, co_await inner_->next());
        for (auto& event : update.events) {
            auto copy = std::make_shared<Event>(*event);
            keys.restore(copy.get());
            event = std::move(copy);
        }
        co_return update;
    }
    void cancel() override { inner_->cancel(); }
    std::int64_t created_revision() const override { return inner_->created_revision(); }

  private:
    std::shared_ptr<Watcher> inner_;
    KeyRestorer keys_;
};

class PrefixedClient final : public Client {
  public:
    PrefixedClient(std::shared_ptr<Client> inner, std::string prefix)
        : inner_(std::move(inner)), prefix_(std::move(prefix)) {}

    base::Task<pb::RangeResponse> range(pb::RangeRequest request) override {
        const KeyRestorer keys = move_keys(&request);
        CO_TRY(auto response, co_await inner_->range(std::move(request)));
        keys.restore(&response);
        co_return response;
    }
    base::Task<pb::PutResponse> put(pb::PutRequest request) override {
        move_keys(&request);
        return inner_->put(std::move(request));
    }
    base::Task<pb::DeleteRangeResponse> delete_range(pb::DeleteRangeRequest request) override {
        move_keys(&request);
        return inner_->delete_range(std::move(request));
    }
    base::Task<pb::TxnResponse> txn(pb::TxnRequest request) override {
        for (auto& compare : *request.mutable_compare())
            move_keys(&compare);
        const auto on_success = move_operations(request.mutable_success());
        const auto on_failure = move_operations(request.mutable_failure());
        CO_TRY(auto response, co_await inner_->txn(std::move(request)));
        const auto& keys = response.succeeded() ? on_success : on_failure;
        for (int i = 0; i < response.responses_size() && i < std::ssize(keys); ++i)
            if (response.responses(i).has_response_range())
                keys[i].restore(response.mutable_responses(i)->mutable_response_range());
        co_return response;
    }
    base::Task<std::shared_ptr<Watcher>> watch(WatchOptions options) override {
        const KeyRestorer keys(prefix_.size(), options.key);
        move_key(&options.key);
        move_key(&options.range_end);
        CO_TRY(auto watcher, co_await inner_->watch(std::move(options)));
        watcher = std::make_shared<PrefixedWatcher>(watcher, keys);
        co_return watcher;
    }

    base::Task<pb::CompactionResponse> compact(pb::CompactionRequest request) override {
        return inner_->compact(std::move(request));
    }
    base::Task<pb::LeaseGrantResponse> lease_grant(pb::LeaseGrantRequest request) override {
        return inner_->lease_grant(std::move(request));
    }
    base::Task<pb::LeaseRevokeResponse> lease_revoke(pb::LeaseRevokeRequest request) override {
        return inner_->lease_revoke(std::move(request));
    }
    base::Task<pb::LeaseKeepAliveResponse> lease_keep_alive(std::int64_t id) override {
        return inner_->lease_keep_alive(id);
    }
    base::Task<pb::StatusResponse> status() override { return inner_->status(); }
    bool lacks_leader() const override { return inner_->lacks_leader(); }
    void give_up() override { inner_->give_up(); }
    void request_progress() override { inner_->request_progress(); }

  private:
    void move_key(std::string* key) const {
        if (key->empty()) return;
        CHECK(key->starts_with('/'), "{:?} would be outside the prefix", *key);
        *key = prefixed_key(prefix_, *key);
    }
    template <class Request>
    KeyRestorer move_keys(Request* request) const {
        const KeyRestorer out(prefix_.size(), request->key());
        move_key(request->mutable_key());
        if constexpr (requires { request->range_end(); }) move_key(request->mutable_range_end());
        return out;
    }
    std::vector<KeyRestorer> move_operations(
        google::protobuf::RepeatedPtrField<pb::RequestOp>* operations) const {
        std::vector<KeyRestorer> out;
        for (pb::RequestOp& one : *operations) {
            CHECK(!one.has_request_txn());
            if (one.has_request_range())
                out.push_back(move_keys(one.mutable_request_range()));
            else if (one.has_request_put())
                out.push_back(move_keys(one.mutable_request_put()));
            else
                out.push_back(move_keys(one.mutable_request_delete_range()));
        }
        return out;
    }

    std::shared_ptr<Client> inner_;
    std::string prefix_;
};

}  // namespace

std::shared_ptr<Client> make_prefixed_client(std::shared_ptr<Client> inner, std::string prefix) {
    if (prefix == kRegistryPrefix) return inner;
    return std::make_shared<PrefixedClient>(std::move(inner), std::move(prefix));
}

}  // namespace kvstore
