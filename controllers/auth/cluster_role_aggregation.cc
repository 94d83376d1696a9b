#include "controllers/auth/cluster_role_aggregation.h"

#include <algorithm>
#include <set>

#include "api/selector.h"
#include "api/status.h"
#include "api/util.h"
#include "controllers/patches.h"

namespace controllers {
namespace {

using api::rbac::ClusterRole;

class Aggregation final : public api::Controller {
  public:
    Aggregation(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers)
        : Controller("clusterrole-aggregation-controller", loop, 1),
          client_(std::move(client)),
          roles_(informers.of<ClusterRole>()) {
        // Any role may belong into any aggregated one: it did before, or does now.
        roles_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            note(before, now);
            for (const auto& name : aggregated_)
                queue().add(name);
        });
    }

  private:
    void note(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        const auto& name = api::meta_of(now != nullptr ? *now : *before).name();
        if (now != nullptr && api::as<ClusterRole>(*now).has_aggregationrule())
            aggregated_.insert(name);
        else
            aggregated_.erase(name);
    }

    base::Task<void> reconcile(std::string name) override {
        const auto role = roles_.get_as<ClusterRole>(name);
        if (role == nullptr || !role->has_aggregationrule()) co_return base::Status();
        CO_TRY(PolicyRules rules, aggregated_rules(*role, roles_.list()));
        if (std::equal(rules.begin(), rules.end(), role->rules().begin(), role->rules().end(),
                       [](const auto& a, const auto& b) { return api::same(a, b); }))
            co_return base::Status();
        boost::json::object fields;
        auto& list = fields["rules"].emplace_array();
        for (const auto& rule : rules)
            list.push_back(api::to_value(rule));
        co_return co_await apply_if_unchanged(client_, api::resource_of<ClusterRole>(), *role,
                                              "clusterrole-aggregation-controller",
                                              std::move(fields), "");
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& roles_;
    std::set<std::string> aggregated_;  // names of those with an aggregationRule
};

}  // namespace

base::Result<PolicyRules> aggregated_rules(const ClusterRole& role,
                                           const std::vector<api::ObjectPtr>& roles) {
    PolicyRules out;
    std::set<std::string> there;
    for (const auto& wanted : role.aggregationrule().clusterroleselectors()) {
        TRY(const auto selector, api::LabelSelector::from(wanted));
        for (const auto& object : roles) {
            const auto& other = api::as<ClusterRole>(*object);
            if (other.metadata().name() == role.metadata().name() ||
                !selector.matches(other.metadata().labels()))
                continue;
            for (const auto& rule : other.rules())
                if (there.insert(api::stable_bytes(rule)).second) *out.Add() = rule;
        }
    }
    return out;
}

std::unique_ptr<api::Controller> make_cluster_role_aggregation(base::Loop& loop,
                                                               std::shared_ptr<api::Client> client,
                                                               api::Informers& informers) {
    return std::make_unique<Aggregation>(loop, std::move(client), informers);
}

}  // namespace controllers
