#pragma once
// EncryptingStore: the datastore as an API server with encryption at rest sees it. It encrypts the
// values of puts, and decrypts those of ranges and watch events. Requests for other keys pass
// through. Each API loop has its own, and uses and destroys it there.
//
// A value that no provider can read is never dropped. It is returned with a "k8s:enc:" prefix,
// which the cache and the registry report as an error, and which decrypt_again() accepts. If a KMS
// plugin fails, a watch delivers the value in that form too, but a range or a write fails with
// Internal, as in kube-apiserver.
//
// A write that uses the stored keys commits only if they are unchanged, and is otherwise repeated
// with the new ones. So once a new key is stored, no API server can write with an older one.
//
// Transactions must not be nested, and the previous values that writes return are not decrypted.

#include <memory>
#include <string>
#include <vector>

#include "apiserver/encryption/options.h"
#include "kvstore/client.h"

namespace apiserver::encryption {

class Transformer;

class EncryptingStore final : public kvstore::Client {
  public:
    // `sequencer` is null, or for a worker the sequencer's store, which has not started yet.
    // Errors name the flag.
    static base::Result<std::shared_ptr<EncryptingStore>> open(
        base::Loop& loop, std::shared_ptr<kvstore::Client> inner, Options options,
        const EncryptingStore* sequencer);
    // Null if `store` is another kind of client.
    static EncryptingStore* of(kvstore::Client& store);
    ~EncryptingStore() override;

    // Spawns the background tasks. The owner stops `tasks` before it destroys this or `workers`.
    void start(base::TaskGroup& tasks, const std::vector<EncryptingStore*>& workers = {});

    // Whether the value at `key` is stored with another provider or key than a write would use.
    base::Task<bool> is_stale(std::string key);
    // As in kube-apiserver, the check kms-providers exists with KMS providers or automatic reload.
    bool has_health_check() const;
    // What is wrong with the KMS plugins; "" if nothing is.
    std::string health() const;

    // As range(), but like a watch it waits only briefly for a KMS plugin, and returns the values
    // that it cannot decrypt.
    base::Task<etcdserverpb::RangeResponse> range_for_cache(etcdserverpb::RangeRequest request);
    // The plaintext of a value that was returned as unreadable, or why it still is.
    base::Task<std::string> decrypt_again(std::string key, std::string unreadable);

    base::Task<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request) override;
    base::Task<etcdserverpb::PutResponse> put(etcdserverpb::PutRequest request) override;
    base::Task<etcdserverpb::TxnResponse> txn(etcdserverpb::TxnRequest request) override;
    // The watcher must not be read after this store is destroyed.
    base::Task<std::shared_ptr<kvstore::Watcher>> watch(kvstore::WatchOptions options) override;

    base::Task<etcdserverpb::DeleteRangeResponse> delete_range(
        etcdserverpb::DeleteRangeRequest request) override {
        return inner_->delete_range(std::move(request));
    }
    base::Task<etcdserverpb::CompactionResponse> compact(
        etcdserverpb::CompactionRequest request) override {
        return inner_->compact(std::move(request));
    }
    base::Task<etcdserverpb::LeaseGrantResponse> lease_grant(
        etcdserverpb::LeaseGrantRequest request) override {
        return inner_->lease_grant(std::move(request));
    }
    base::Task<etcdserverpb::LeaseRevokeResponse> lease_revoke(
        etcdserverpb::LeaseRevokeRequest request) override {
        return inner_->lease_revoke(std::move(request));
    }
    base::Task<etcdserverpb::LeaseKeepAliveResponse> lease_keep_alive(std::int64_t id) override {
        return inner_->lease_keep_alive(id);
    }
    base::Task<etcdserverpb::StatusResponse> status() override { return inner_->status(); }
    bool lacks_leader() const override { return inner_->lacks_leader(); }
    void give_up() override { inner_->give_up(); }
    void request_progress() override { inner_->request_progress(); }

  private:
    EncryptingStore(base::Loop& loop, std::shared_ptr<kvstore::Client> inner, Options options);

    bool needs_transformation(const etcdserverpb::RangeRequest& request) const;
    bool needs_transformation(const etcdserverpb::RequestOp& operation) const;
    base::Task<etcdserverpb::RangeResponse> decrypting_range(etcdserverpb::RangeRequest request);
    base::Task<etcdserverpb::PutResponse> encrypting_put(etcdserverpb::PutRequest request);
    base::Task<etcdserverpb::TxnResponse> encrypting_txn(etcdserverpb::TxnRequest request);
    // Nullopt, and nothing is written, if the stored keys have changed.
    base::Task<std::optional<etcdserverpb::TxnResponse>> attempt_txn(
        etcdserverpb::TxnRequest request, bool uses_stored_keys);
    base::Task<void> decrypt_values(etcdserverpb::RangeResponse* response, bool for_cache = false);
    // No API request rewrites the front-proxy CA, so this does when it is stale.
    base::Awaitable<void> keep_front_proxy_current();
    base::Task<void> rewrite_if_stale(std::string key);

    std::shared_ptr<kvstore::Client> inner_;
    std::unique_ptr<Transformer> transformer_;
    bool is_worker_ = false;
};

}  // namespace apiserver::encryption
