#pragma once
// OwnerScales: how many pods the controller of a pod wants, as its scale says: from the caches for
// workloads, from the API for all other kinds. On the informers' loop.

#include <memory>
#include <string>

#include "api/client/informer.h"
#include "api/schema/custom_resource.h"

namespace controllers {

struct OwnerScale {
    std::string uid;  // of what is scaled: of a Deployment where its ReplicaSet owns the pod
    std::int32_t replicas = 0;
    bool is_cached = false;  // false if read live: the caller must check it again later
};

class OwnerScales {
  public:
    // Before the informers start.
    OwnerScales(std::shared_ptr<api::Client> client, api::Informers& informers);

    // NotFound when the owner is gone; InvalidArgument when its kind does not scale.
    base::Task<OwnerScale> of(api::meta::OwnerReference owner, std::string namespace_name);
    // The caches that of() reads scales from.
    const std::vector<api::Informer*>& caches() const { return cached_; }

  private:
    // Of the owner's kind; null when there is none.
    const api::ResourceInfo* resource_of_owner(const api::meta::OwnerReference& owner) const;
    // From the cache if there is one and it has the owner already.
    base::Task<api::ObjectPtr> find(const api::ResourceInfo* resource,
                                    api::meta::OwnerReference owner, std::string namespace_name);

    std::shared_ptr<api::Client> client_;
    std::vector<api::Informer*> cached_;
    api::CustomResources custom_;
};

}  // namespace controllers
