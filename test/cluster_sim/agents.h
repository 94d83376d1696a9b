#pragma once
// The programs around the control plane: kubelets, a CSI provisioner and attacher, and a DRA
// driver. They read the true state, and write through the API after a random delay.

#include "api/client/client.h"
#include "test/cluster_sim/state.h"

namespace cluster_sim {

// Longer than in production, where heartbeats would be most of a story's writes.
inline constexpr base::Millis kHeartbeatPeriod = 80s;
inline constexpr base::Millis kNodeGrace = 100s;

class Agents {
  public:
    // Never destroyed.
    Agents(base::Loop& loop, const State& state, std::shared_ptr<api::Client> client)
        : state_(state), client_(std::move(client)), tasks_(loop), timer_(loop) {}

    // Call after each change of the state.
    void wake();
    // `mode` is "up", "down" or "not-ready". A kubelet that is not down registers its Node.
    void set_kubelet(const std::string& node, const std::string& mode);
    // With an empty zone, all kubelets.
    void set_zone(const std::string& zone, const std::string& mode);
    // `behavior` replaces the image: "serve", "unready", "exit-0" or "exit-1".
    void set_container(const std::string& pod_uid, const std::string& behavior);
    // Whether a pod that still exists and runs on the node has the volume mounted.
    bool is_mounted(const std::string& node, const std::string& volume) const;

  private:
    struct Kubelet {
        std::string mode;
        Time next_heartbeat;
    };
    struct Worker {
        std::set<std::string> volumes;
        std::string behavior;
    };

    void wake_at(Time at);
    // False until a random time of up to `most` has passed since the first call with this key.
    bool has_waited(const std::string& key, base::Millis most);
    base::Awaitable<void> sync();
    void sync_node(const std::string& name, Kubelet* kubelet);
    void sync_pod(const Node& node, const Pod& pod);
    void sync_storage();
    void sync_devices();
    void create(const std::string& yaml);
    // Unless it would change nothing.
    void update(const api::Message& before, const api::Message& after, std::string subresource);
    void remove(const api::Message& object);

    const State& state_;
    std::shared_ptr<api::Client> client_;
    base::TaskGroup tasks_;
    base::Timer timer_;
    Time next_sync_ = Time::max();
    std::map<std::string, Kubelet> kubelets_;
    std::map<std::string, Worker> workers_;  // by pod UID
    std::map<std::string, Time> deadlines_;
    std::vector<base::Task<void>> writes_;  // of the current sync
    int addresses_ = 0;
};

}  // namespace cluster_sim
