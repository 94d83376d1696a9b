#include "apiserver/registry/in_schema.h"

#include "api/schema/custom_resource.h"
#include "api/status.h"
#include "api/util.h"

namespace apiserver {
namespace {

const api::ResourceInfo& crd_resource() {
    return api::resource_of<api::apiextensions::CustomResourceDefinition>();
}

}  // namespace

SchemaPin::SchemaPin(const api::ResourceInfo& resource) {
    if (resource.custom == nullptr) return;
    const auto& crd = resource.custom->definition();
    key_ = crd_resource().storage_key("", crd.metadata().name());
    revision_ = api::version_of(crd);
    uid_ = crd.metadata().uid();
    generation_ = crd.metadata().generation();
    is_terminating_ = api::is_deleting(crd);
}

bool SchemaPin::matches(const CachedPtr& crd) const {
    if (crd == nullptr) return false;
    if (crd->revision() == revision_) return true;
    const api::ObjectPtr now = crd->object();
    return api::meta_of(*now).uid() == uid_ && api::meta_of(*now).generation() == generation_ &&
           api::is_deleting(*now) == is_terminating_;
}

bool SchemaPin::is_outdated(CacheSet& caches) const {
    return revision_ != 0 && !matches(caches.of(crd_resource()).find(key_));
}

base::Task<void> SchemaPin::check(CacheSet* caches) const {
    if (revision_ == 0 || !caches->ready()) co_return base::Status();
    CO_TRY_VOID(co_await caches->wait_fresh());
    if (is_outdated(*caches)) co_return conflict();
    co_return base::Status();
}

base::Error SchemaPin::conflict() const {
    return api::conflict(crd_resource().qualified(), key_.substr(key_.rfind('/') + 1),
                         "the CRD changed during the request; please try again");
}

}  // namespace apiserver
