#pragma once
// Get and list: from the cache, as fresh as was asked for, or from the store where a version of the
// past is meant. API loop.

#include <string>
#include <vector>

#include "apiserver/operations/shard.h"
#include "apiserver/registry/registry.h"
#include "api/client/client.h"

namespace apiserver {

struct ListPage {
    std::vector<CachedPtr> items;
    std::int64_t revision = 0;
    std::string continue_token;
    std::int64_t remaining = 0;
    std::string shard;  // Shard::text()
};
struct ListQuery {
    const api::ResourceInfo* resource = nullptr;
    std::string namespace_name;
    std::string name;
    api::ListOptions options;
    Shard shard;
};
base::Task<ListPage> list_objects(Registry& registry, ListQuery query);
// The same objects in the version that they are stored in, for whom their metadata is enough.
base::Task<ListPage> list_stored(Registry& registry, ListQuery query);

// `version`: of the query: the object is at least as new. "": as of now; "0": whatever the cache
// has.
base::Task<CachedPtr> get_object(Registry& registry, const api::ResourceInfo* resource,
                                 std::string namespace_name, std::string name, std::string version);

// A number from 0 on, 0 for ""; BadRequest names `what` it is.
base::Result<std::int64_t> parse_number(std::string_view text, const char* what);
// Waits until the cache has this version; BadRequest for one that does not come.
base::Task<void> wait_for_version(CacheSet& caches, std::int64_t version);

}  // namespace apiserver
