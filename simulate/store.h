#pragma once
// Store: the datastore of a simulation. It has etcd's revisions, leases and watches in memory, as
// far as the API server uses them. A write takes about a millisecond of virtual time, as the seed
// chooses, and a read takes none. Only recent history is kept. It outlives its watches and calls.

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/virtual_time.h"
#include "kvstore/client.h"

namespace simulate {

class Store final : public kvstore::Client {
  public:
    // The views are valid during the observer's call. apiserver::decode_stored() reads the values.
    struct Change {
        std::int64_t revision = 0;
        std::string_view key;
        std::optional<std::string_view> before;  // nullopt: created
        std::optional<std::string_view> after;   // nullopt: deleted
    };

    explicit Store(base::VirtualTime& time) : time_(time) {}

    // `observer` is called for each changed key once its whole revision is applied, before any
    // watch or client sees it. It must not write.
    void observe(std::function<void(const Change&)> observer) { observer_ = std::move(observer); }
    std::int64_t revision() const { return revision_; }
    // Covers the key, value and virtual time of every change so far.
    std::uint64_t trace_hash() const { return trace_hash_; }

    // Direct access, which takes no time. Each write is one revision.
    void set(const std::string& key, std::string_view value);
    void erase(const std::string& key);
    // Valid until the next write.
    std::optional<std::string_view> find(const std::string& key) const;

    base::Task<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request) override;
    base::Task<etcdserverpb::PutResponse> put(etcdserverpb::PutRequest request) override;
    // Compares only mod revisions for equality, and deletes only single keys.
    base::Task<etcdserverpb::TxnResponse> txn(etcdserverpb::TxnRequest request) override;
    base::Task<etcdserverpb::LeaseGrantResponse> lease_grant(
        etcdserverpb::LeaseGrantRequest request) override;
    base::Task<etcdserverpb::StatusResponse> status() override;
    base::Task<std::shared_ptr<kvstore::Watcher>> watch(kvstore::WatchOptions options) override;
    // Watches report every revision anyway.
    void request_progress() override {}

    // These return Unimplemented: an API server without a listener does not call them.
    base::Task<etcdserverpb::DeleteRangeResponse> delete_range(
        etcdserverpb::DeleteRangeRequest request) override;
    base::Task<etcdserverpb::CompactionResponse> compact(
        etcdserverpb::CompactionRequest request) override;
    base::Task<etcdserverpb::LeaseRevokeResponse> lease_revoke(
        etcdserverpb::LeaseRevokeRequest request) override;
    base::Task<etcdserverpb::LeaseKeepAliveResponse> lease_keep_alive(std::int64_t id) override;

  private:
    class Watch;
    using EventPtr = std::shared_ptr<const kvstore::Event>;
    struct Version {
        std::int64_t revision = 0;
        EventPtr event;
        EventPtr replaced;  // null: the key did not exist
    };
    struct Lease {
        explicit Lease(base::Loop& loop) : expiry(loop) {}
        base::Timer expiry;
        std::set<std::string> keys;
    };

    // Adds a change to the next revision. Without a value, it deletes the key.
    void stage(const std::string& key, std::optional<std::string_view> value, std::int64_t lease);
    void commit();
    std::deque<Version>::const_iterator history_after(std::int64_t revision) const;
    etcdserverpb::RangeResponse read(const etcdserverpb::RangeRequest& request) const;
    base::Result<etcdserverpb::TxnResponse> apply(const etcdserverpb::TxnRequest& request);

    base::VirtualTime& time_;
    std::map<std::string, EventPtr> keys_;
    std::deque<Version> history_;  // complete above compacted_
    std::map<std::int64_t, Lease> leases_;
    std::list<Watch*> watches_;
    std::function<void(const Change&)> observer_;
    std::int64_t revision_ = 1;
    std::int64_t compacted_ = 0;
    std::int64_t last_lease_ = 0;
    std::uint64_t trace_hash_ = 0;
};

}  // namespace simulate
