#pragma once
// ServiceController: the base of the Endpoints and EndpointSlice controllers. It queues a Service
// when it or one of its pods changes. Used on its loop.

#include <map>
#include <memory>
#include <string>

#include "api/client/controller.h"
#include "controllers/network/endpoints.h"
#include "controllers/pod_util.h"
#include "controllers/selector_index.h"

namespace controllers {

class ServiceController : public api::Controller {
  protected:
    ServiceController(std::string name, base::Loop& loop, std::shared_ptr<api::Client> client,
                      api::Informers& informers);

    // Writes the objects of one Service.
    virtual base::Task<void> sync(std::string key) = 0;

    // How many nodes receive each object that sync() writes.
    virtual std::size_t watching_nodes() const { return 0; }

    PodList selected(const std::string& key) const;
    // Under pressure it batches changes, because each sync looks at all of the Service's pods.
    void add_soon(const std::string& key);
    // For changes that can wait for others, such as the echo of a write.
    void add_later(const std::string& key);
    // Queues the Services that select any of the pods.
    void add_services_of(const std::vector<api::ObjectPtr>& pods);
    // Sets endpoints.kubernetes.io/last-change-trigger-time on an object that sync() is about to
    // write, or removes it if no pod or Service change caused the write.
    void stamp_trigger_time(const std::string& key, api::meta::ObjectMeta* meta) const;

    // False if somebody else writes the Service's endpoints.
    static bool is_ours(const api::core::Service& service);
    // The Service's labels, with service.kubernetes.io/headless exactly if it has no cluster IP.
    static void copy_labels(const api::core::Service& service, api::meta::ObjectMeta* meta);

    std::shared_ptr<api::Client> client_;
    api::Informer& services_;

  private:
    base::Task<void> reconcile(std::string key) final;
    void on_pod(const api::Ptr<api::core::Pod>& before, const api::Ptr<api::core::Pod>& now);
    // How long added endpoints wait for others under pressure. It grows with the cost of a sync.
    base::Millis batch_period(const std::string& key) const;
    void note_trigger(const std::string& key, std::int64_t seconds);

    Members members_;
    // By Service that had a ready pod at its last sync, until when further ready pods wait.
    std::map<std::string, base::SteadyTime> quiet_until_;
    // By Service, the time of the earliest change that waits for a sync, and of the running sync.
    std::map<std::string, std::int64_t> pending_triggers_;
    std::map<std::string, std::int64_t> active_triggers_;
};

}  // namespace controllers
