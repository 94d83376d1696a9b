#pragma once
// ReplicaController: keeps as many pods of a template as its owner wants. The shared core of
// ReplicationController and ReplicaSet, which differ only in the type of the owner.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/selector.h"
#include "api/client/controller.h"
#include "api/client/events.h"
#include "controllers/workloads/owned_pods.h"

namespace controllers {

struct ReplicaWish {
    int replicas = 1;
    std::chrono::seconds min_ready{0};
    api::LabelSelector selector;
    const api::core::PodTemplateSpec* pod_template = nullptr;  // the owner's
};

struct ReplicaStatus {
    int replicas = 0;
    int fully_labeled = 0;
    int ready = 0;
    int available = 0;
    int terminating = 0;
    // What the ReplicaFailure condition says; none without a reason.
    std::string failure_reason;
    std::string failure_message;
    std::int64_t observed_generation = 0;
};

class ReplicaController : public api::Controller {
  public:
    ReplicaController(std::string name, const api::ResourceInfo& resource, base::Loop& loop,
                      std::shared_ptr<api::Client> client, api::Informers& informers,
                      api::EventRecorder& events);

  protected:
    base::Task<void> reconcile(std::string key) override;

    virtual base::Result<ReplicaWish> wish_of(const api::Message& owner) const = 0;
    // What the owner's status says; `terminating` is `computed`'s if it has no such field.
    virtual ReplicaStatus status_of(const api::Message& owner,
                                    const ReplicaStatus& computed) const = 0;
    // The owner with this status.
    virtual std::shared_ptr<api::Message> with_status(const api::Message& owner,
                                                      const ReplicaStatus& status) const = 0;
    // Those whose pods count as neighbours: the owners of the same rollout, the owner included.
    virtual std::vector<api::ObjectPtr> siblings(const api::ObjectPtr& owner) const;

    api::Informer& owners_;

  private:
    struct Claimed {
        Pods pods;  // active ones
        int terminating = 0;
    };
    struct Failure {
        std::string reason;
        std::string message;
    };

    base::Task<Claimed> claim(api::ObjectPtr owner, api::LabelSelector selector);
    base::Task<void> manage(std::string key, api::ObjectPtr owner, ReplicaWish wish, Pods pods);
    // The `count` pods that matter least.
    Pods surplus(const api::ObjectPtr& owner, const Pods& pods, std::size_t count) const;
    base::Task<void> report(std::string key, api::ObjectPtr owner, ReplicaWish wish, Claimed pods,
                            Failure failure);

    const api::ResourceInfo& resource_;
    std::shared_ptr<api::Client> client_;
    api::Informer& pods_;
    OwnedPods owned_;
    // By key, until when a status that shows only progress is not written.
    std::map<std::string, base::SteadyTime> quiet_until_;
};

}  // namespace controllers
