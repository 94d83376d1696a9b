#pragma once
// Writes of processes that lead for a time, refused by the store when that is over.

#include "api/lease_term.h"
#include "apiserver/cache/object_cache.h"
#include "kvstore/client.h"

namespace apiserver {

// The transaction, on the condition that `term` goes on. What it answers is
// what it would answer by itself. Forbidden (403), and nothing written, when another holds the
// lease. The transaction has a comparison, and an alternative.
base::Task<etcdserverpb::TxnResponse> commit_in_term(kvstore::Client& store, CacheSet& caches,
                                                     etcdserverpb::TxnRequest txn,
                                                     api::LeaseTerm term);

}  // namespace apiserver
