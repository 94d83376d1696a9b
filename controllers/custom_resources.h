#pragma once
// What the controllers that look at every kind of object need: the built-in ones, and the table of
// custom resources.

#include "api/client/informer.h"
#include "api/schema/custom_resource.h"

namespace controllers {

// Keeps `table`, which outlives the informer's changes, as the definitions are. Call it before
// other handlers are added that look into the table.
void follow(api::Informer& definitions, api::CustomResources* table);
// Unavailable if such a table lacks a CRD, because that is quarantined.
base::Status check_followed(const api::Informer& definitions);

// Of each built-in kind that comes and goes, the version in which it is stored; events are left
// out.
std::vector<const api::ResourceInfo*> built_in_kinds();

}  // namespace controllers
