#include "apiserver/registry/in_namespace.h"

#include <cstdint>
#include <utility>

#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "kvstore/client/compare.h"

namespace apiserver {

void NamespacePin::pin(CacheSet& caches, const std::string& name) {
    if (name.empty() || pinned_ != nullptr) return;
    const auto& namespaces = api::resource_of<api::core::Namespace>();
    name_ = name;
    key_ = namespaces.storage_key("", name);
    CachedPtr found = caches.of(namespaces).find(key_);
    if (found != nullptr && !api::is_deleting(*found->pinned_object())) pinned_ = std::move(found);
}

void NamespacePin::require(etcdserverpb::TxnRequest* txn) const {
    constexpr std::int64_t kNoRevision = -1;  // matches nothing
    if (key_.empty()) return;
    kvstore::require_revision(key_, pinned_ ? pinned_->revision() : kNoRevision, txn);
}

base::Task<bool> NamespacePin::follow(Registry* registry, std::string resource,
                                      std::string object) {
    if (key_.empty()) co_return false;
    CO_TRY(CachedPtr stored,
           co_await registry->read_store(api::resource_of<api::core::Namespace>(), key_));
    if (stored == nullptr) co_return api::not_found("namespaces", name_);
    if (pinned_ != nullptr && stored->revision() == pinned_->revision()) co_return false;
    const api::ObjectPtr now = stored->object();
    if (api::is_deleting(*now)) co_return api::namespace_terminating(resource, object, name_);
    // The request was authorized and admitted with the old one's bindings, labels and quotas.
    if (pinned_ != nullptr &&
        api::meta_of(*now).uid() != api::meta_of(*pinned_->pinned_object()).uid())
        co_return api::conflict(resource, object,
                                "the namespace " + name_ +
                                    " was deleted and created again during the request; please "
                                    "try again");
    pinned_ = std::move(stored);
    co_return true;
}

}  // namespace apiserver
