#pragma once
// Scheduler: gives each pod a node. Active while it leads (Lease kube-system/kube-scheduler);
// losing the election stops scheduling, never the process. Lives on the given loop; the client
// belongs to the same loop.

#include <memory>
#include <string>

#include "api/client/election_defaults.h"
#include "api/client/leader_election.h"
#include "scheduler/configuration.h"

namespace scheduler {

struct SchedulerOptions {
    std::string identity;  // unique among the masters
    // Its profiles' names are the pods' spec.schedulerName.
    Configuration configuration = default_configuration();
    base::Millis lease = api::kDefaultLease;
    base::Millis renew_deadline = api::kDefaultRenewDeadline;
    base::Millis retry = api::kDefaultRetry;
    api::IsGone is_gone;
    std::shared_ptr<api::Client> election_client;  // see api::Elected
    // Unschedulable pods are tried again at least so often.
    base::Millis flush{5 * 60 * 1000};
    // Writes under way at one time, about.
    int parallel_writes = 256;
    std::string lease_name = "kube-scheduler";  // in kube-system
};

class Scheduler {
  public:
    // On the loop, or before the loop runs; so is start().
    Scheduler(base::Loop& loop, std::shared_ptr<api::Client> client, SchedulerOptions options);
    ~Scheduler();

    void start();
    // Stops scheduling and gives the lease back. Await it before destruction.
    base::Awaitable<void> stop();
    bool leading() const;
    std::string leader() const;

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace scheduler
