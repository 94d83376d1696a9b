#pragma once
// A custom resource that is newer than its CRD is served as it is stored, without pruning or
// defaults (ResourceInfo::complete_since). So each write is conditional on the CRD that it began
// with. If that has changed, the write fails with a Conflict, and the request starts again from its
// body. API loop.

#include <cstdint>
#include <string>

#include "apiserver/cache/object_cache.h"

namespace apiserver {

// How often a request starts before its client gets that Conflict.
inline constexpr int kMaxSchemaAttempts = 8;

// The CRD that describes a resource when this is constructed.
class SchemaPin {
  public:
    explicit SchemaPin(const api::ResourceInfo& resource);

    // The CRD's storage key and revision. The latter is 0 for a built-in resource.
    const std::string& key() const { return key_; }
    std::int64_t revision() const { return revision_; }

    // Whether `crd`, which may be null, treats objects as the pinned one does.
    bool matches(const CachedPtr& crd) const;
    // Whether the cached CRD does not. Never for a built-in resource.
    bool is_outdated(CacheSet& caches) const;
    // Waits for the caches to catch up, and returns conflict() if it is outdated then.
    base::Task<void> check(CacheSet* caches) const;
    base::Error conflict() const;

  private:
    std::string key_;
    std::int64_t revision_ = 0;
    std::string uid_;
    std::int64_t generation_ = 0;
    bool is_terminating_ = false;
};

}  // namespace apiserver
