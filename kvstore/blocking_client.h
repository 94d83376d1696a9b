#pragma once
// BlockingClient: the calls of a Client, for threads that have no event loop. Any number of threads
// may share one, and their concurrent writes share log entries and syncs.
//
// The requests and errors are etcd's. Reads are linearizable unless a request says otherwise. Every
// call has a deadline, and a write that fails with Unavailable or DeadlineExceeded may still
// happen.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"
#include "kvstore/client.h"

namespace kvstore {

// Dropping it cancels it. It may outlive its client.
class BlockingWatch {
  public:
    virtual ~BlockingWatch() = default;
    // Returns the next events, of one or more whole revisions and in order; none after `timeout`.
    // OutOfRange if they are compacted. Cancelled after cancel() or the client's end. One thread at
    // a time.
    virtual base::Result<std::vector<mvccpb::Event>> next(
        std::optional<base::Millis> timeout = std::nullopt) = 0;
    // Also ends a next() that waits. Any thread.
    virtual void cancel() = 0;
};

class BlockingClient {
  public:
    // `store` is a ReplicatedStore or an EmbeddedStore, and outlives the client.
    template <class Store>
        requires requires(Store& store, base::Loop& loop) { store.client(loop); }
    explicit BlockingClient(Store& store)
        : BlockingClient(Connect([&store](base::Loop& loop) { return store.client(loop); })) {}
    // Cancels its watches. No other call may be under way.
    ~BlockingClient();
    BlockingClient(const BlockingClient&) = delete;
    BlockingClient& operator=(const BlockingClient&) = delete;

    // Returns the revision of the write.
    base::Result<std::int64_t> put(std::string key, std::string value);
    // Nullopt if there is no such key.
    base::Result<std::optional<mvccpb::KeyValue>> get(std::string key);
    // Returns whether the key existed.
    base::Result<bool> erase(std::string key);
    // The keys that begin with `prefix`, in order. A watch from the revision after the header's
    // misses no change.
    base::Result<etcdserverpb::RangeResponse> list(const std::string& prefix);
    // The changes of those keys from `start_revision` on. 0: after this member's current revision.
    base::Result<std::unique_ptr<BlockingWatch>> watch_prefix(const std::string& prefix,
                                                              std::int64_t start_revision = 0);

    // As in Client.
    base::Result<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request);
    base::Result<etcdserverpb::PutResponse> put(etcdserverpb::PutRequest request);
    base::Result<etcdserverpb::DeleteRangeResponse> delete_range(
        etcdserverpb::DeleteRangeRequest request);
    base::Result<etcdserverpb::TxnResponse> txn(etcdserverpb::TxnRequest request);
    base::Result<etcdserverpb::CompactionResponse> compact(etcdserverpb::CompactionRequest request);
    base::Result<etcdserverpb::LeaseGrantResponse> lease_grant(
        etcdserverpb::LeaseGrantRequest request);
    base::Result<etcdserverpb::LeaseRevokeResponse> lease_revoke(
        etcdserverpb::LeaseRevokeRequest request);
    base::Result<etcdserverpb::LeaseKeepAliveResponse> lease_keep_alive(std::int64_t id);
    base::Result<etcdserverpb::StatusResponse> status();
    base::Result<std::unique_ptr<BlockingWatch>> watch(WatchOptions options);

  private:
    using Connect = std::function<std::shared_ptr<Client>(base::Loop&)>;
    class Thread;
    class Watch;
    explicit BlockingClient(const Connect& connect);

    std::shared_ptr<Thread> thread_;  // shared with the watches
};

}  // namespace kvstore
