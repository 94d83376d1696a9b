#include "apiserver/registry/in_term.h"

#include "api/proto/coordination_v1.pb.h"
#include "api/status.h"
#include "kvstore/client/compare.h"

namespace apiserver {

namespace pb = etcdserverpb;
using api::coordination::Lease;

namespace {

bool goes_on(const CachedPtr& found, const api::LeaseTerm& term) {
    if (!found) return false;
    const api::ObjectPtr object = found->pinned_object();
    const auto& lease = api::as<Lease>(*object).spec();
    return lease.holderidentity() == term.holder && lease.leasetransitions() == term.transitions;
}

base::Error is_over(const api::LeaseTerm& term) {
    return api::forbidden("leases.coordination.k8s.io", term.name,
                          term.holder + " no longer holds the Lease, so its write is rejected");
}

}  // namespace

base::Task<pb::TxnResponse> commit_in_term(kvstore::Client& store, CacheSet& caches,
                                           pb::TxnRequest txn, api::LeaseTerm term) {
    const auto& leases = api::resource_of<Lease>();
    const std::string key = leases.storage_key(term.namespace_name, term.name);
    // The lease itself is written by its own rules.
    if (txn.failure(0).request_range().key() == key) co_return co_await store.txn(std::move(txn));
    // It is renewed all the time: what counts is that it is the one that was looked at.
    CachedPtr lease = caches.of(leases).find(key);
    kvstore::require_revision(key, 0, &txn);  // each attempt sets the revision
    txn.add_failure()->mutable_request_range()->set_key(key);
    for (;;) {
        if (lease && !goes_on(lease, term)) lease.reset();
        const std::int64_t at = lease ? lease->revision() : -1;  // matches nothing
        txn.mutable_compare(txn.compare_size() - 1)->set_mod_revision(at);
        pb::TxnRequest attempt = txn;
        CO_TRY(pb::TxnResponse answer, co_await store.txn(std::move(attempt)));
        if (answer.succeeded()) co_return answer;
        auto* now = answer.mutable_responses(answer.responses_size() - 1)->mutable_response_range();
        CachedPtr current;
        if (now->kvs_size() > 0)
            current = Cached::make(caches.of(leases).resource(), key, now->kvs(0).mod_revision(),
                                   now->kvs(0).value());
        if (!goes_on(current, term)) co_return is_over(term);
        if (current->revision() == at) {
            answer.mutable_responses()->RemoveLast();
            co_return answer;
        }
        lease = std::move(current);
    }
}

}  // namespace apiserver
