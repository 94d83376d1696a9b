#pragma once
// View: follows the server's objects into the cluster and the queue, and wakes the pods that
// a change may help. Used on its loop.

#include <functional>
#include <string>

#include "api/client/informer.h"
#include "scheduler/cluster.h"
#include "scheduler/queue.h"
#include "scheduler/trim.h"

namespace scheduler {

class View {
  public:
    struct Hooks {
        // Whether the pod is for this scheduler.
        std::function<bool(const api::core::Pod&)> is_mine;
        // The queue may have something.
        std::function<void()> on_work;
        // The pod, by its key, does not wait any more.
        std::function<void(const std::string&)> on_settled;
    };
    // No informer may have been requested from `informers` yet.
    View(api::Informers* informers, Queue* queue, TrimOptions trim, Hooks hooks);

    Cluster& cluster() { return cluster_; }
    // Whether it is one of ours that needs a node.
    bool waits(const PodInfo& pod) const;
    // How many of ours wait for their scheduling gates.
    std::size_t gated() const { return gated_.size(); }
    // The binding failed: what it took is free again.
    void forget(const PodInfo& pod);
    // The devices that the claim was to get are free again.
    void forget_devices(const std::string& claim);
    // Room that was made for the pod is free again, if there was any.
    void give_up_nomination(const PodInfoPtr& pod);

  private:
    void on_object(const api::ObjectPtr& before, const api::ObjectPtr& now);
    void on_node(const api::ObjectPtr& before, const api::ObjectPtr& now);
    void on_pod(const api::ObjectPtr& before, const api::ObjectPtr& now);
    void on_placed_pod(const PodInfoPtr& pod);
    void on_waiting_pod(const PodInfoPtr& pod, bool is_new);
    void on_removed(const PodInfoPtr& pod, const std::string& node);
    // Retries the pods that are nominated to the node, and have no victims left to wait for.
    void retry_nominated(const std::string& node);
    void wake(const Change& change);

    Trimmer trimmer_;
    Cluster cluster_;
    Queue* queue_;
    Hooks hooks_;
    std::set<std::string> gated_;  // keys of pods
};

// The cluster as it is now, for who asks once.
base::Task<void> load_cluster(std::shared_ptr<api::Client> client, Cluster* out);

}  // namespace scheduler
