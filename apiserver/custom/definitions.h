#pragma once
// CustomResourceDefinitions at work: which resources they describe now, and what their status says.
// Every API server does this for itself; what several of them write is the same. API loop.
//
// Conditions, reasons and messages are upstream's (apiextensions-apiserver: the status, establish
// and finalizer controllers).

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "apiserver/cache/object_cache.h"
#include "api/client/controller.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

class Registry;

using api::apiextensions::CustomResourceDefinition;
using DefinitionPtr = api::Ptr<CustomResourceDefinition>;

// The controller accepts names, establishes, and removes the objects of what is being deleted.
class Definitions final : public api::Controller, private ObjectCache::Subscriber {
  public:
    // `registry` outlives it, and its admission looks up custom kinds here.
    Definitions(base::Loop& loop, Registry& registry);
    ~Definitions() override;
    // Without it, as on an API worker, this only keeps the table.
    void start() override;

    // Null when there is none. Valid as long as the API server lives.
    const api::ResourceInfo* find(std::string_view group, std::string_view version,
                                  std::string_view plural);
    std::vector<const api::ResourceInfo*> all();
    // The same as find(), by the type of the objects.
    const api::ResourceInfo* find_kind(std::string_view api_version, std::string_view kind);
    // Another number whenever all() may answer something else: what is made from it is made anew.
    std::uint64_t generation() const { return generation_; }
    // Told of a definition that describes its objects otherwise than before, or is gone.
    std::function<void(const CustomResourceDefinition& before)> on_change;

  private:
    void on_event(const CacheEventPtr& event) override;
    void on_reset() override;
    void tell_of_change(const CacheEvent& event) const;
    base::Task<void> reconcile(std::string name) override;
    base::Task<void> remove_objects(DefinitionPtr definition);
    // The table, which is made anew after the cache was.
    api::CustomResources& table();
    // Those whose names end with `group`. It decodes each one that is not established.
    std::vector<DefinitionPtr> definitions(std::string_view group = "") const;
    void enqueue_all();

    Registry& registry_;
    ObjectCache& cache_;
    api::CustomResources table_;
    bool stale_ = true;
    bool is_started_ = false;
    std::uint64_t generation_ = 1;
};

// ServiceUnavailable while a CRD or an APIService cannot be decrypted: discovery is incomplete
// then, and a path that seems unknown may exist.
base::Status check_extensions_known(CacheSet& caches);
// The error for a path that no resource matches: that of check_extensions_known(), or NotFound.
base::Error unknown_api_path(CacheSet& caches);

// Says in the status of `definition` which of its names it has, beside what the `others` of its
// group have, and whether it is established. False when it says so already.
bool accept_names(CustomResourceDefinition* definition, const std::vector<DefinitionPtr>& others);

}  // namespace apiserver
