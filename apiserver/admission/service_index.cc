#include "apiserver/admission/service_index.h"

#include "api/proto/core_v1_service.pb.h"
#include "apiserver/admission/admission.h"
#include "base/planted_cluster.h"

namespace apiserver {

ServiceIndex::ServiceIndex(CacheSet& caches)
    : CacheIndex(caches, api::resource_of<api::core::Service>()) {}

void ServiceIndex::add(const CachedPtr& service) {
    if (PLANTED("allocator-trusts-records")) return;
    for (const auto& key : reserved_by(*service->object()))
        users_[key][service->key()] = service;
}

void ServiceIndex::remove(const CachedPtr& service) {
    for (const auto& key : reserved_by(*service->object())) {
        users_[key].erase(service->key());
        if (users_[key].empty()) users_.erase(key);
    }
}

}  // namespace apiserver
