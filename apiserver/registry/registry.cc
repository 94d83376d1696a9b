#include "apiserver/registry/registry.h"

#include "api/status.h"
#include "apiserver/registry/admission.h"
#include "apiserver/registry/node_ports.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/encryption/stored_object.h"
#include "apiserver/registry/converter.h"
#include "apiserver/request/phase.h"
#include "apiserver/registry/cel_runner.h"
#include "apiserver/registry/in_schema.h"
#include "apiserver/registry/in_term.h"
#include "base/clock.h"
#include "api/kinds/kind_rules.h"
#include "kvstore/client/compare.h"
#include "kvstore/errors.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

namespace pb = etcdserverpb;

namespace {

constexpr base::Millis kEventLeaseShare{300'000};
// The Events of a lease expire in one revision, for which all other writes wait.
constexpr std::size_t kEventsPerLease = 500;

// Null when the range is empty.
base::Result<CachedPtr> object_in(pb::RangeResponse* range, const ObjectCache& cache) {
    if (range->kvs().empty()) return CachedPtr();
    auto* kv = range->mutable_kvs(0);
    const char* why = why_undecodable(kv->value());
    auto found = Cached::make(cache.resource(), kv->key(), kv->mod_revision(), kv->value(),
                              cache.find(kv->key()).get());
    if (found == nullptr) return undecodable_value(kv->key(), why);
    return found;
}

}  // namespace

WriteContext WriteContext::own() {
    WriteContext out;
    out.user = User::internal("apiserver");
    out.manager = "kube-apiserver";
    out.is_own = true;
    return out;
}

Registry::Registry(kvstore::Client& store, CacheSet& caches, const Registry* sequencer)
    : store_(store),
      caches_(caches),
      queues_(sequencer != nullptr ? sequencer->queues_ : std::make_shared<KeyQueues>()),
      cel_(sequencer != nullptr ? sequencer->cel_ : std::make_shared<CelRunner>()),
      authorizer_(std::make_unique<Authorizer>(caches)),
      converter_(std::make_unique<Converter>(caches)),
      admission_(std::make_unique<Admission>(*this)) {}

Registry::~Registry() = default;

base::Task<CachedPtr> Registry::get(const api::ResourceInfo& resource, std::string namespace_name,
                                    std::string name) {
    CO_TRY_VOID(co_await caches_.wait_fresh());
    CachedPtr found;
    if (caches_.of(resource).check_loaded()) {
        CO_TRY(found, get_cached(resource, namespace_name, name));
    } else {
        CO_TRY(found, co_await read_store(resource, resource.storage_key(namespace_name, name)));
        if (!found) co_return api::not_found(resource.qualified(), name);
    }
    co_return co_await converter_->show(std::move(found), resource);
}

base::Result<CachedPtr> Registry::get_cached(const api::ResourceInfo& resource,
                                             std::string_view namespace_name,
                                             std::string_view name) {
    const std::string key = resource.storage_key(namespace_name, name);
    TRY_VOID(caches_.of(resource).check_decodable(key));
    auto found = caches_.of(resource).find(key);
    if (!found) return api::not_found(resource.qualified(), name);
    return found;
}

base::Task<CachedPtr> Registry::read_store(const api::ResourceInfo& resource, std::string key) {
    const flow::PhaseScope phase(flow::Phase::kStore);
    pb::RangeRequest request;
    request.set_key(key);
    CO_TRY(auto answer, co_await store_.range(std::move(request)));
    co_return object_in(&answer, caches_.of(resource));
}

base::Task<std::int64_t> Registry::event_lease() {
    if (event_ttl_ <= base::Millis(0)) co_return std::int64_t{0};
    const auto at = base::steady_now();
    // Only one write replaces a full lease. The others use it until then.
    const bool is_full = ++events_written_ % kEventsPerLease == 0;
    if (lease_id_ != 0 && at < lease_renew_at_ && !is_full) co_return lease_id_;
    pb::LeaseGrantRequest request;
    const base::Millis share = std::min(kEventLeaseShare, event_ttl_ / 12);
    request.set_ttl(std::chrono::ceil<std::chrono::seconds>(event_ttl_ + share).count());
    CO_TRY(auto granted, co_await store_.lease_grant(std::move(request)));
    lease_id_ = granted.id();
    lease_renew_at_ = at + share;
    co_return lease_id_;
}

base::Task<std::optional<std::int64_t>> Registry::commit(const api::ResourceInfo& resource,
                                                         std::string key, pb::TxnRequest txn,
                                                         std::int64_t at_revision,
                                                         std::optional<api::LeaseTerm> term,
                                                         CachedPtr* found) {
    kvstore::require_revision(key, at_revision, &txn);
    txn.add_failure()->mutable_request_range()->set_key(std::move(key));
    const flow::PhaseScope phase(flow::Phase::kStore);
    auto committing = term ? commit_in_term(store_, caches_, std::move(txn), std::move(*term))
                           : store_.txn(std::move(txn));
    CO_TRY(auto done, co_await std::move(committing));
    if (done.succeeded()) {
        caches_.announce(done.header().revision());
        co_return std::optional<std::int64_t>(done.header().revision());
    }
    CO_TRY(*found,
           object_in(done.mutable_responses(0)->mutable_response_range(), caches_.of(resource)));
    co_return std::optional<std::int64_t>();
}

base::Task<std::optional<std::int64_t>> Registry::write(
    const api::ResourceInfo& resource, std::string key, std::string value, pb::TxnRequest txn,
    std::int64_t at_revision, const SchemaPin* schema, std::optional<api::LeaseTerm> term,
    CachedPtr* found) {
    for (std::int64_t crd_revision = schema->revision(); crd_revision != 0;) {
        const auto& crds = api::resource_of<api::apiextensions::CustomResourceDefinition>();
        pb::TxnRequest attempt = txn;
        kvstore::require_revision(schema->key(), crd_revision, &attempt);
        CO_TRY(const auto written,
               co_await put(resource, key, value, std::move(attempt), at_revision, term, found));
        if (written || (*found ? (*found)->revision() : 0) != at_revision) co_return written;
        CO_TRY(const CachedPtr crd, co_await read_store(crds, schema->key()));
        if (!schema->matches(crd)) {
            // The next attempt must find the new CRD.
            CO_TRY_VOID(co_await schema->check(&caches_));
            co_return schema->conflict();
        }
        // One of the caller's conditions has failed.
        if (crd->revision() == crd_revision) co_return written;
        crd_revision = crd->revision();
    }
    co_return co_await put(resource, std::move(key), std::move(value), std::move(txn),
                           at_revision, std::move(term), found);
}

base::Task<std::optional<std::int64_t>> Registry::put(const api::ResourceInfo& resource,
                                                      std::string key, std::string value,
                                                      pb::TxnRequest txn, std::int64_t at_revision,
                                                      std::optional<api::LeaseTerm> term,
                                                      CachedPtr* found) {
    auto* put = txn.add_success()->mutable_request_put();
    put->set_key(key);
    put->set_value(std::move(value));
    const bool expires = kinds::rules_of(resource).facts().expires;
    if (expires) {
        CO_TRY(const std::int64_t lease, co_await event_lease());
        put->set_lease(lease);
    }
    auto answer = co_await commit(resource, std::move(key), std::move(txn), at_revision,
                                  std::move(term), found);
    if (!answer) {
        // The events' lease may have been lost with a restored store: the next attempt makes
        // another.
        if (expires && answer.error().code == base::Code::kNotFound) lease_id_ = 0;
        if (kvstore::errors::is(answer.error(), kvstore::errors::request_too_large()))
            co_return api::request_entity_too_large(answer.error().message);
        // From a remote datastore. Clients look for the text of kube-apiserver's etcd client.
        if (constexpr std::string_view kReceived = "grpc: received message larger";
            answer.error().message.starts_with(kReceived))
            co_return api::request_entity_too_large(
                "rpc error: code = ResourceExhausted desc = trying to send message larger" +
                answer.error().message.substr(kReceived.size()));
        // Not busy: it takes nothing until somebody makes room, and clients are to say so at once.
        if (kvstore::errors::is(answer.error(), kvstore::errors::no_space()))
            co_return base::internal_error(answer.error().message);
    }
    co_return answer;
}

base::Task<bool> Registry::erase(const api::ResourceInfo& resource, std::string key,
                                 std::int64_t at_revision, std::set<std::string> held,
                                 std::optional<api::LeaseTerm> term, CachedPtr* found) {
    pb::TxnRequest txn;
    txn.add_success()->mutable_request_delete_range()->set_key(key);
    // At once, so that who makes it anew finds its address free. A transaction takes only so many.
    constexpr int kAtOnce = 100;
    Reserved freed;
    while (!held.empty() && txn.success_size() < kAtOnce)
        txn.add_success()->mutable_request_delete_range()->set_key(
            *freed.insert(held.extract(held.begin())).position);
    const bool has_ports = std::ranges::any_of(
        freed, [](const std::string& one) { return one.starts_with(kNodePortPrefix); });
    const bool expects_no_bitmap = has_ports && !has_port_bitmap_;
    if (expects_no_bitmap) kvstore::require_revision(kBitmapKey, 0, &txn);
    CO_TRY(const auto erased,
           co_await commit(resource, key, std::move(txn), at_revision, term, found));
    if (!erased && expects_no_bitmap && *found && (*found)->revision() == at_revision) {
        has_port_bitmap_ = true;
        held.merge(freed);
        co_return co_await erase(resource, key, at_revision, std::move(held), term, found);
    }
    if (erased && has_ports && !expects_no_bitmap)
        (void)co_await release_in_bitmap(store_, std::move(freed));
    if (erased) co_await admission_->release(std::move(held), nullptr);
    co_return erased.has_value();
}

}  // namespace apiserver
