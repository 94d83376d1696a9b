#pragma once
// Sampler: keeps the latest load report of each API server, and the holders of the leader Leases.
// It learns the servers from the one that the kubeconfig names, which may be behind a load
// balancer, and then calls each directly. One that does not respond delays no other. Used on its
// loop.

#include <functional>
#include <map>
#include <memory>

#include "api/client/kubeconfig.h"
#include "tools/coxctl/top/sample.h"

namespace top {

class Sampler {
  public:
    // `changed` runs after each response or failure.
    Sampler(base::Loop& loop, api::Kubeconfig kubeconfig, base::Millis timeout,
            std::function<void()> changed);

    // Starts all requests, except those that are still open.
    void refresh();
    bool is_idle() const { return open_requests_ == 0; }
    // Unset until the kubeconfig's server has responded or failed.
    std::optional<base::Status> entry_status() const;
    Sample sample() const;
    // Await it before destruction.
    base::Awaitable<void> stop();

  private:
    struct Source {
        std::unique_ptr<net::HttpClient> client;  // null if it must not be called
        std::optional<base::Result<Server>> latest;
        bool is_busy = false;
    };
    struct Lease {
        const char* name;
        Holder holder{"", "no response yet"};
        bool is_busy = false;
    };

    base::Task<net::Response> get(net::HttpClient* client, std::string path) const;
    base::Awaitable<void> read_load(Source* source);
    base::Awaitable<void> read_lease(Lease* lease);
    void start(Source* source);
    void discover(const std::string& address);
    // Whether the kubeconfig's server has just responded as this one.
    bool is_entry(const std::string& address) const;

    base::Loop& loop_;
    const api::Kubeconfig kubeconfig_;
    const base::Millis timeout_;
    const std::function<void()> changed_;
    base::TaskGroup tasks_;
    Source entry_;
    std::map<std::string, Source> servers_;  // by address; never shrinks, so pointers stay valid
    Lease controllers_{"kube-controller-manager"};
    Lease scheduler_{"kube-scheduler"};
    int open_requests_ = 0;
};

}  // namespace top
