#include "apiserver/registry/in_schema.h"

#include "api/util.h"
#include "kinds/kind_rules.h"
#include "schema/custom_resource.h"

namespace apiserver {

std::int64_t schema_revision(const api::ResourceInfo& resource) {
    return resource.custom == nullptr ? 0 : api::version_of(resource.custom->definition());
}

std::string completed_by(const Cached& definition, const Cached& object) {
    // This server's own table may not have the CRD yet.
    api::CustomResources table;
    const auto crd = api::as<api::apiextensions::CustomResourceDefinition>(definition.object());
    table.set(crd);
    const api::ResourceInfo* const resource = table.stored(crd->metadata().name());
    if (resource == nullptr || resource->custom->versions().size() > 1) return object.bytes();
    const auto completed = api::clone(*api::complete_custom(*resource, object.object(), 0));
    api::mutable_meta(completed.get())->clear_resourceversion();
    return kinds::rules_of(*resource).encode(*resource, *completed);
}

}  // namespace apiserver
