#pragma once
// PodWorkers: the requests that one kubelet makes for its pods. It watches them and their
// ConfigMaps and Secrets, requests their tokens, reports their status and Events, and completes
// their deletion. Failed steps are retried with back-off. A pod at rest costs a few strings and no
// coroutine. Used on the fleet's loop, and destroyed after the fleet's tasks have ended.

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/proto/core_v1_pod.pb.h"
#include "simulate/hollow/wire/event_recorder.h"
#include "simulate/hollow/wire/pod_status.h"
#include "simulate/hollow/wire/reflector.h"

namespace tools::wire {

// The time of a pod's creation, in microseconds since 1970. Startup latency is measured from it, or
// else from creationTimestamp, which is rounded down to the second.
inline constexpr const char* kCreatedAt = "hollow/created-at";

class PodWorkers {
  public:
    // Starts to watch the pods of `node`. `index` selects the node's addresses.
    PodWorkers(Connection& connection, EventRecorder& events, const std::string& node, int index);

    // Requests the tokens that are due. Call it every few seconds.
    void refresh_tokens();
    // Applies `action` to the watches of the pods, ConfigMaps and Secrets.
    void for_each_watch(void (Reflector::*action)());
    // Returns when each of the current watches has been established.
    base::Awaitable<void> synced();

  private:
    struct Worker;
    using WorkerPtr = std::shared_ptr<Worker>;
    // The watch of one ConfigMap or Secret. It exists exactly while a pod uses it.
    struct Source {
        std::optional<Reflector> reflector;
        int users = 0;
    };
    using Sources = std::map<std::string, Source>;  // by path

    void on_pod(std::string_view object, bool deleted);
    void on_list(bool complete);
    void forget(Worker* worker);
    void wake(const WorkerPtr& worker);
    void set_running(Worker* worker, bool running);
    void add_sources(Worker* worker, const api::core::Pod& pod);
    void drop_sources(Worker* worker);
    std::string free_ip();
    void record(const api::core::Pod& pod, const api::core::Container& container,
                const char* reason, std::string message);

    // The pointers are to locals of the calling coroutine.
    base::Awaitable<void> work(WorkerPtr worker);
    base::Task<void> start_pod(Worker* worker);
    base::Task<void> stop_pod(Worker* worker);
    base::Task<void> get_pod(Worker* worker, api::core::Pod* pod);
    base::Task<void> report(Worker* worker, api::core::Pod* pod, PodStage stage);
    base::Task<void> request_tokens(Worker* worker, const api::core::Pod* pod);

    Connection& connection_;
    EventRecorder& events_;
    int index_;
    std::uint32_t next_ip_ = 0;
    std::map<std::string, WorkerPtr, std::less<>> workers_;  // by UID
    Sources sources_;
    Reflector pods_;
};

}  // namespace tools::wire
