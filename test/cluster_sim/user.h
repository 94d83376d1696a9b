#pragma once
// The steps of a story that are API requests. A step whose target does not exist, or that the API
// server rejects, does nothing.

#include "api/client/client.h"
#include "base/random.h"
#include "test/cluster_sim/state.h"
#include "test/cluster_sim/story.h"

namespace cluster_sim {

class User {
  public:
    struct Target {
        const api::ResourceInfo* resource = nullptr;
        api::ObjectPtr object;  // null: there is none
    };

    // Evictions have their own client, so that the invariants can tell them from deletions.
    User(const State& state, std::shared_ptr<api::Client> client,
         std::shared_ptr<api::Client> evictor)
        : state_(state), client_(std::move(client)), evictor_(std::move(evictor)) {}

    // Keeps pick() away from the objects that exist now, except nodes and kNamespace.
    void spare_existing();
    // An object of that kind, or with "any", of a random kind.
    Target pick(const std::string& kind, base::Random* random) const;

    base::Awaitable<void> perform(Step step);
    // Withdraws what would rightly keep the cluster busy or blocked for ever.
    base::Awaitable<void> withdraw(bool has_eviction_loop);

  private:
    base::Task<void> request(Step step);
    base::Task<void> apply(Step step, base::Random* random);
    base::Task<void> patch(Target target, boost::json::value body, std::string subresource = {});
    base::Task<void> write_mutated(Target target, std::int64_t mutations, base::Random* random);
    base::Task<void> recreate(Target target);
    // Objects that make the control plane create and delete pods for ever, as in Kubernetes.
    std::vector<Target> causes_of_churn(bool has_eviction_loop) const;
    boost::json::value with_owner(boost::json::value object, const Step& step,
                                  base::Random* random) const;

    const State& state_;
    std::shared_ptr<api::Client> client_;
    std::shared_ptr<api::Client> evictor_;
    std::set<std::string> spared_;                     // UIDs
    std::map<std::string, api::ObjectPtr> manifests_;  // as created, by UID
};

}  // namespace cluster_sim
