#pragma once
// A write that happens only where nobody else wrote meanwhile.

#include <cstdint>
#include <string>

#include "hosts/coordination/requests.h"
#include "kvstore/client/compare.h"

namespace hosts {

// Puts the value if the key was last changed at that revision (0: it is not there). The key's lease
// stays.
inline etcdserverpb::TxnRequest put_at(std::int64_t revision, std::string_view key,
                                       std::string value) {
    etcdserverpb::TxnRequest txn;
    kvstore::require_revision(key, revision, &txn);
    auto* put = txn.add_success()->mutable_request_put();
    put->set_key(std::string(key));
    put->set_value(std::move(value));
    put->set_ignore_lease(revision != 0);
    return txn;
}

}  // namespace hosts
