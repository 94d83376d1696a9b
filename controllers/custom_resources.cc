#include "controllers/custom_resources.h"

#include <set>

#include "api/release.h"

namespace controllers {

void follow(api::Informer& definitions, api::CustomResources* table) {
    definitions.on_change([table](const api::ObjectPtr& before, const api::ObjectPtr& now) {
        if (now != nullptr)
            table->set(api::as<api::apiextensions::CustomResourceDefinition>(now));
        else
            table->erase(api::meta_of(*before).name());
    });
}

base::Status check_followed(const api::Informer& definitions) {
    if (definitions.quarantined().empty()) return {};
    return base::unavailable("the CRD " + *definitions.quarantined().begin() + " is quarantined");
}

std::vector<const api::ResourceInfo*> built_in_kinds() {
    std::vector<const api::ResourceInfo*> out;
    std::set<std::string_view> stored;
    for (const api::ResourceInfo& resource : api::served_resources()) {
        const bool fits = resource.has_verb("list") && resource.has_verb("watch") &&
                          resource.has_verb("delete") && !resource.storage_prefix.empty() &&
                          resource.plural != "events";
        // One kind may be served in several versions.
        if (fits && resource.api_version() == resource.storage_version &&
            stored.insert(resource.storage_prefix).second)
            out.push_back(&resource);
    }
    return out;
}

}  // namespace controllers
