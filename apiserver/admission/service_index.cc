#include "apiserver/admission/service_index.h"

#include "api/proto/core_v1_service.pb.h"
#include "api/published_ports.h"
#include "apiserver/admission/admission.h"
#include "base/planted_cluster.h"

namespace apiserver {

namespace {

std::set<api::AddressPort> exposed_by(const api::Message& object) {
    const auto& service = api::as<api::core::Service>(object);
    std::set<api::AddressPort> out = api::published_ports(service);
    out.merge(api::external_ports(service));
    return out;
}

}  // namespace

ServiceIndex::ServiceIndex(CacheSet& caches)
    : CacheIndex(caches, api::resource_of<api::core::Service>()) {}

ServiceIndex::Users ServiceIndex::exposing(const std::string& port) {
    refresh();
    const auto found = exposing_.find(port);
    return found == exposing_.end() ? Users() : found->second;
}

void ServiceIndex::add(const CachedPtr& service) {
    if (PLANTED("allocator-trusts-records")) return;
    const api::ObjectPtr object = service->object();
    for (const auto& key : reserved_by(*object))
        users_[key][service->key()] = service;
    for (const api::AddressPort& one : exposed_by(*object))
        exposing_[one.port][service->key()] = service;
}

void ServiceIndex::remove(const CachedPtr& service) {
    const auto erase = [&](std::map<std::string, Users>* from, const std::string& key) {
        (*from)[key].erase(service->key());
        if ((*from)[key].empty()) from->erase(key);
    };
    const api::ObjectPtr object = service->object();
    for (const auto& key : reserved_by(*object))
        erase(&users_, key);
    for (const api::AddressPort& one : exposed_by(*object))
        erase(&exposing_, one.port);
}

void ServiceIndex::clear() {
    users_.clear();
    exposing_.clear();
}

}  // namespace apiserver
