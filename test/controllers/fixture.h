#pragma once
// A cluster in memory for controllers' tests: a MemoryApi, informers, events, and a kubelet that
// makes pods ready.

#include "api/proto/apps_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/util.h"
#include "api/client/controller.h"
#include "api/client/events.h"
#include "test/client/on_loop.h"
#include "test/support/memory_api.h"

namespace test {

// Pending, with the label app=web and the port http.
std::shared_ptr<api::core::Pod> pod(const std::string& name, const std::string& node = "");

// The controller manager's cache options, with so few decoded objects that most reads decode one.
api::InformerOptions small_caches(const api::ResourceInfo& resource);

class Cluster : public ::testing::Test {
  protected:
    Cluster();
    ~Cluster() override;

    // Starts what was made with informers_ and waits for the caches.
    base::Awaitable<void> start(std::vector<std::unique_ptr<api::Controller>> controllers);
    base::Awaitable<void> start(std::unique_ptr<api::Controller> controller);
    // Pods come to Running and Ready, and those that are deleted go, from now on.
    void run_kubelet();
    base::Awaitable<void> stop();

    // Active pods with this label.
    std::vector<api::Ptr<api::core::Pod>> pods(const std::string& app = "") const;
    void set_ready(const api::core::Pod& pod, bool ready = true);
    static api::core::PodTemplateSpec pod_template(const std::string& app,
                                                   const std::string& image = "v1");
    std::shared_ptr<api::apps::Deployment> deployment(const std::string& name, int replicas) const;
    std::shared_ptr<api::apps::ReplicaSet> replica_set(const std::string& name, int replicas) const;
    std::shared_ptr<api::core::Node> node(const std::string& name, bool ready = true) const;

    base::Loop loop_{"test"};
    std::shared_ptr<test::MemoryApi> server_ = std::make_shared<test::MemoryApi>();
    std::shared_ptr<api::Client> client_ = server_;
    std::unique_ptr<api::Informers> informers_;
    std::unique_ptr<api::EventRecorder> events_;
    std::vector<std::unique_ptr<api::Controller>> controllers_;

  private:
    base::Awaitable<void> kubelet();
    std::unique_ptr<base::TaskGroup> tasks_;
    int addresses_ = 0;
};

}  // namespace test
