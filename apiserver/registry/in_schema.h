#pragma once
// A custom resource that is newer than its CRD is served as it is stored, without pruning or
// defaults (ResourceInfo::complete_since). So each write is conditional on the revision of the CRD
// that it began with, and is completed by the new schema if that has changed. Pure.

#include <cstdint>
#include <string>

#include "apiserver/cache/cached.h"

namespace apiserver {

// The revision of the CRD that describes `resource` now. 0 for a built-in resource.
std::int64_t schema_revision(const api::ResourceInfo& resource);

// The stored bytes of `object`, pruned and defaulted by the CRD `definition`. They are unchanged if
// that CRD has several versions, because its objects are then completed on every read.
std::string completed_by(const Cached& definition, const Cached& object);

}  // namespace apiserver
