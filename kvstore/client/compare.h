#pragma once
// Conditions of transactions.

#include <cstdint>
#include <string>
#include <string_view>

#include "kvstore/proto/rpc.pb.h"

namespace kvstore {

// Makes `txn` succeed only if `key` was last changed at `revision`. Revision 0 requires that the
// key does not exist.
inline void require_revision(std::string_view key, std::int64_t revision,
                             etcdserverpb::TxnRequest* txn) {
    auto* compare = txn->add_compare();
    compare->set_key(std::string(key));
    compare->set_target(etcdserverpb::Compare::MOD);
    compare->set_result(etcdserverpb::Compare::EQUAL);
    compare->set_mod_revision(revision);
}

}  // namespace kvstore
