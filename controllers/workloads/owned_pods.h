#pragma once
// OwnedPods: the pods of all owners of one kind. It knows whose each is, adopts those that an owner
// selects and releases those that it no longer does, makes and deletes pods many at a time, tells
// users of it, and holds the owner back until the cache shows it. Used on the controller's loop.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/selector.h"
#include "api/client/client.h"
#include "api/client/events.h"
#include "api/client/workqueue.h"
#include "controllers/pod_util.h"
#include "controllers/selector_index.h"

namespace controllers {

struct OwnedPodsOptions {
    // Whether `owner` may adopt a pod that it selects.
    bool (*may_adopt)(const api::Message& owner, const api::core::Pod& pod) = nullptr;
    // What an adopted pod gets; "" nothing.
    std::string finalizer;
    // Each look at an owner is one at all of its pods: so many of them a millisecond.
    std::size_t pods_per_milli = 10;
    // False for a change of a pod that cannot affect its owner. Null: any may.
    bool (*matters)(const api::core::Pod& before, const api::core::Pod& now) = nullptr;
    // The text of an event about a pod that was made, or deleted. `error`: null when it worked.
    std::string (*text)(const api::Message& owner, const std::string& pod, bool made,
                        const base::Error* error) = nullptr;
};

class OwnedPods {
  public:
    // Of one owner at one time.
    static constexpr int kBurst = 500;

    // `queue` is told of owners whose pods changed.
    OwnedPods(const api::ResourceInfo& owners, std::shared_ptr<api::Client> client,
              api::Informers& informers, api::EventRecorder& events, api::WorkQueue& queue,
              OwnedPodsOptions options = {});
    OwnedPods(const OwnedPods&) = delete;
    OwnedPods& operator=(const OwnedPods&) = delete;

    // To be told of each change of an owner. `selector` is that of `now`.
    void on_owner(const api::ObjectPtr& before, const api::ObjectPtr& now,
                  const base::Result<api::LabelSelector>& selector);
    void forget(const std::string& key);
    // Queues the owner after a while that grows with the number of its pods.
    void look_soon(const std::string& key, const std::string& owner_uid);

    // All pods that the owner has and selects, ended and ending ones, too.
    base::Task<Pods> claim(api::ObjectPtr owner, api::LabelSelector selector);

    // What came of it: so many were made or deleted; the first error, if there was one.
    struct Done {
        int count = 0;
        base::Status status;

        void add(const std::vector<base::Status>& results);
    };
    using Make = std::function<std::shared_ptr<api::core::Pod>(int)>;
    // Makes the pods make(0) … make(count - 1).
    base::Awaitable<Done> create(std::string key, api::ObjectPtr owner, int count, Make make);
    base::Awaitable<Done> remove(std::string key, api::ObjectPtr owner, Pods pods);

  private:
    void on_pod(const api::ObjectPtr& before, const api::ObjectPtr& now);
    void on_pod_of(const api::meta::OwnerReference& owner, const api::Message& pod);
    const api::meta::OwnerReference* owner_of(const api::ObjectPtr& pod) const;
    base::Task<void> adopt(api::ObjectPtr owner, PodPtr pod);
    base::Task<void> release(api::ObjectPtr owner, PodPtr pod);
    base::Task<void> create_one(std::string key, api::ObjectPtr owner,
                                std::shared_ptr<api::core::Pod> pod);
    base::Task<void> remove_one(std::string key, api::ObjectPtr owner, PodPtr pod);
    void tell(const api::Message& owner, const std::string& pod, bool made,
              const base::Error* error);

    const api::ResourceInfo& resource_;
    std::shared_ptr<api::Client> client_;
    api::Informer& owners_;
    api::Informer& pods_;
    Members orphans_;  // pods that an owner may adopt
    api::EventRecorder& events_;
    api::WorkQueue& queue_;
    OwnedPodsOptions options_;
    // Admission has taken a new pod away from these owners. Each sync would create another.
    std::map<std::string, base::SteadyTime> paused_until_;
    std::set<std::string> proven_;  // owners whose last burst of pods was made whole
};

}  // namespace controllers
