#pragma once
// MemoryStore: the part of kvstore::Client that Registry uses, on a map; answers at once.

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "kvstore/client.h"
#include "kvstore/errors.h"

namespace test {

class MemoryStore : public kvstore::Client {
  public:
    const std::map<std::string, mvccpb::KeyValue>& keys() const { return keys_; }
    bool full = false;  // takes no puts
    std::string failing_key;  // a transaction that begins with a put of it fails
    bool yields = false;  // other work runs before a transaction does
    int calls = 0;  // ranges and transactions
    std::uint64_t member_id = 1;
    std::function<void()> after_next_range;
    std::int64_t revision() const { return revision_; }
    // For the test itself: each is a revision.
    void set(const std::string& key, const std::string& value) {
        ++revision_;
        store(key, value);
    }
    void erase(const std::string& key) {
        ++revision_;
        if (keys_.erase(key) > 0) on_change(key, nullptr);
    }

    base::Task<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request) override {
        ++calls;
        etcdserverpb::RangeResponse out;
        out.mutable_header()->set_revision(revision_);
        for (auto it = keys_.lower_bound(request.key());
             it != keys_.end() && (it->first == request.key() || it->first < request.range_end());
             ++it)
            *out.add_kvs() = it->second;
        if (after_next_range) std::exchange(after_next_range, nullptr)();
        co_return out;
    }
    base::Task<etcdserverpb::TxnResponse> txn(etcdserverpb::TxnRequest request) override {
        if (yields) co_await base::yield();
        ++calls;
        etcdserverpb::TxnResponse out;
        out.set_succeeded(true);
        for (const auto& c : request.compare()) {
            const auto it = keys_.find(c.key());
            const std::int64_t there = it == keys_.end() ? 0 : it->second.mod_revision();
            if (there != c.mod_revision()) out.set_succeeded(false);
        }
        const auto& operations = out.succeeded() ? request.success() : request.failure();
        const bool puts =
            std::any_of(operations.begin(), operations.end(),
                        [](const auto& operation) { return operation.has_request_put(); });
        if (full && puts) co_return kvstore::errors::no_space();
        if (puts && !failing_key.empty() && operations[0].request_put().key() == failing_key)
            co_return base::unavailable("injected failure");
        const bool writes =
            std::any_of(operations.begin(), operations.end(),
                        [](const auto& operation) { return !operation.has_request_range(); });
        if (writes) ++revision_;
        for (const auto& operation : operations) {
            auto* response = out.add_responses();
            if (operation.has_request_put())
                store(operation.request_put().key(), operation.request_put().value());
            if (operation.has_request_delete_range()) {
                const std::string& key = operation.request_delete_range().key();
                if (keys_.erase(key) > 0) on_change(key, nullptr);
            }
            if (!operation.has_request_range()) continue;
            --calls;
            CO_TRY(*response->mutable_response_range(), co_await range(operation.request_range()));
        }
        out.mutable_header()->set_revision(revision_);
        co_return out;
    }

    base::Task<etcdserverpb::PutResponse> put(etcdserverpb::PutRequest) override {
        co_return base::unimplemented("put");
    }
    base::Task<etcdserverpb::DeleteRangeResponse> delete_range(
        etcdserverpb::DeleteRangeRequest) override {
        co_return base::unimplemented("delete_range");
    }
    base::Task<etcdserverpb::CompactionResponse> compact(etcdserverpb::CompactionRequest) override {
        co_return base::unimplemented("compact");
    }
    base::Task<etcdserverpb::LeaseGrantResponse> lease_grant(
        etcdserverpb::LeaseGrantRequest) override {
        co_return base::unimplemented("lease_grant");
    }
    base::Task<etcdserverpb::LeaseRevokeResponse> lease_revoke(
        etcdserverpb::LeaseRevokeRequest) override {
        co_return base::unimplemented("lease_revoke");
    }
    base::Task<etcdserverpb::LeaseKeepAliveResponse> lease_keep_alive(std::int64_t) override {
        co_return base::unimplemented("lease_keep_alive");
    }
    base::Task<etcdserverpb::StatusResponse> status() override {
        etcdserverpb::StatusResponse out;
        out.mutable_header()->set_member_id(member_id);
        co_return out;
    }
    base::Task<std::shared_ptr<kvstore::Watcher>> watch(kvstore::WatchOptions) override {
        co_return base::unimplemented("watch");
    }
    void request_progress() override {}

  protected:
    // `now`: null when it is gone.
    virtual void on_change(const std::string& /*key*/, const mvccpb::KeyValue* /*now*/) {}

  private:
    void store(const std::string& key, const std::string& value) {
        auto& kv = keys_[key];
        kv.set_key(key);
        kv.set_value(value);
        kv.set_mod_revision(revision_);
        on_change(key, &kv);
    }

    std::map<std::string, mvccpb::KeyValue> keys_;
    std::int64_t revision_ = 1;
};

}  // namespace test
