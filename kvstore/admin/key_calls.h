#pragma once
// Single requests for keys over a StoreSession. Blocking. Reads are linearizable.

#include <map>
#include <string>

#include "kvstore/admin/store_session.h"
#include "kvstore/mvcc/schema.h"

namespace tools {

// By what follows the prefix.
using KeyValues = std::map<std::string, mvccpb::KeyValue>;

inline base::Result<KeyValues> read_prefix(StoreSession& store, const std::string& prefix) {
    etcdserverpb::RangeRequest request;
    request.set_key(prefix);
    request.set_range_end(kvstore::schema::prefix_end(prefix));
    TRY(const auto found, store.call(request));
    KeyValues out;
    for (const auto& kv : found.kvs())
        out[kv.key().substr(prefix.size())] = kv;
    return out;
}

// Returns whether the comparisons held.
inline base::Result<bool> commit_txn(StoreSession& store, const etcdserverpb::TxnRequest& txn) {
    TRY(const auto done, store.call(txn));
    return done.succeeded();
}

inline etcdserverpb::TxnRequest deletion_of_prefix(const std::string& prefix) {
    etcdserverpb::TxnRequest txn;
    auto* request = txn.add_success()->mutable_request_delete_range();
    request->set_key(prefix);
    request->set_range_end(kvstore::schema::prefix_end(prefix));
    return txn;
}

inline base::Result<etcdserverpb::LeaseTimeToLiveResponse> read_lease(StoreSession& store,
                                                                      std::int64_t id) {
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    return store.call(request);
}

}  // namespace tools
