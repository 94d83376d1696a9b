#pragma once
// kine puts an SQL database behind the part of etcd's API that kube-apiserver uses. Its only
// transaction is a compare-and-swap of one key.

#include <functional>

#include "base/coro.h"
#include "kvstore/proto/rpc.pb.h"

namespace kvstore {

// Unlike etcd and Coxswain, kine has no members.
inline bool is_from_kine(const etcdserverpb::StatusResponse& status) {
    return status.header().member_id() == 0;
}

// Calls that reach kine unchanged.
struct KineCalls {
    std::function<base::Task<etcdserverpb::RangeResponse>(const etcdserverpb::RangeRequest&)> range;
    std::function<base::Task<etcdserverpb::TxnResponse>(const etcdserverpb::TxnRequest&)> txn;
};

// Runs a transaction as several calls. Only the first write and the comparison of its own key are
// atomic. The other keys are compared before it, and the other writes follow it, so an error can
// leave some of those undone. On success, the header is that of the first write.
//
// This applies if it compares mod revisions for equality, writes single keys on success, and only
// reads on failure. Any other transaction is sent as it is.
base::Task<etcdserverpb::TxnResponse> run_on_kine(KineCalls kine, etcdserverpb::TxnRequest txn);

}  // namespace kvstore
