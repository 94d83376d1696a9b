#pragma once
// A cluster for controllers' tests whose API is the real one, on a store in memory: defaults,
// validation, admission, finalizers, graceful deletion. Nodes are the test: it binds pods and says
// how they are.

#include <functional>

#include "api/proto/apps_v1.pb.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/util.h"
#include "api/client/controller.h"
#include "api/client/events.h"
#include "test/client/on_loop.h"

namespace apiserver {
class ApiServer;
}

namespace test {

class LiveStore;

class LiveCluster : public ::testing::Test {
  protected:
    using Pods = std::vector<api::Ptr<api::core::Pod>>;
    // What becomes of a pod that no node has looked at yet, or that is to end.
    using Kubelet = std::function<void(api::core::Pod*)>;

    LiveCluster();
    ~LiveCluster() override;

    // Waits for the API, starts what was made with informers_, and waits for the caches.
    base::Awaitable<void> start(std::vector<std::unique_ptr<api::Controller>> controllers);
    base::Awaitable<void> stop();
    // From now on new pods are bound and made what `kubelet` says, and those that are deleted end.
    void run_pods(Kubelet kubelet);
    // What run_pods() takes.
    static void make_ready(api::core::Pod* pod);
    static void make_ended(api::core::Pod* pod, int exit_code);

    // From YAML with kind and apiVersion, as kubectl would. EXPECTs that the API takes it.
    base::Awaitable<api::ObjectPtr> create(std::string yaml);
    template <class T>
    base::Awaitable<api::Ptr<T>> create_as(std::string yaml) {
        const auto made = co_await create(std::move(yaml));
        co_return api::as<T>(made);
    }
    // Changes the stored object.
    template <class T>
    base::Awaitable<void> change(std::string key, std::function<void(T*)> how,
                                 bool status = false) {
        const auto at = api::split_key(key);
        for (int i = 0; i < 100; ++i) {
            const auto now = co_await client_->get<T>(at.namespace_name, at.name);
            if (!now) break;
            auto next = api::copy(**now);
            how(next.get());
            const std::string subresource = status ? "status" : "";
            api::ObjectPtr plain = std::move(next);
            const auto written =
                co_await client_->update(api::resource_of<T>(), std::move(plain), subresource);
            if (written) co_return;
            last_error_ = written.error().message;
        }
        ADD_FAILURE() << key << " could not be changed: " << last_error_;
    }
    // From the caches of informers_: what `T` the controllers see. Pods are complete, though.
    template <class T>
    api::Ptr<T> find(const std::string& key) {
        return cache_of<T>().template get_as<T>(key);
    }
    template <class T>
    std::vector<api::Ptr<T>> all() {
        return api::Informer::all_as<T>(cache_of<T>().list());
    }
    Pods pods(const std::string& owner = "");
    // Reasons and messages of the events about an object of this name: "Completed: Job completed".
    std::vector<std::string> events_of(const std::string& name);

    base::Loop loop_{"test"};
    std::shared_ptr<api::Client> client_;
    std::unique_ptr<api::Informers> informers_;
    std::unique_ptr<api::EventRecorder> events_;

  private:
    base::Awaitable<void> run_kubelet();
    template <class T>
    api::Informer& cache_of() {
        return (std::is_same_v<T, api::core::Pod> ? complete_ : informers_)->template of<T>();
    }

    std::shared_ptr<LiveStore> store_;
    std::unique_ptr<apiserver::ApiServer> server_;
    std::unique_ptr<api::Informers> complete_;
    std::vector<std::unique_ptr<api::Controller>> controllers_;
    std::unique_ptr<base::TaskGroup> tasks_;
    Kubelet kubelet_;
    std::string last_error_;
};

}  // namespace test
