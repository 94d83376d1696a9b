// Aggregated cluster roles.

#include "controllers/auth/cluster_role_aggregation.h"
#include "test/controllers/fixture.h"

namespace {

using api::rbac::ClusterRole;

std::shared_ptr<ClusterRole> role(const std::string& name, std::vector<std::string> resources,
                                  std::vector<std::string> labels = {}) {
    auto out = std::make_shared<ClusterRole>();
    out->mutable_metadata()->set_name(name);
    for (const auto& label : labels)
        (*out->mutable_metadata()->mutable_labels())[label] = "true";
    for (const auto& resource : resources) {
        auto* rule = out->add_rules();
        rule->add_verbs("get");
        rule->add_apigroups("");
        rule->add_resources(resource);
    }
    return out;
}

std::shared_ptr<ClusterRole> aggregated(const std::string& name, std::vector<std::string> labels,
                                        std::vector<std::string> own_labels = {}) {
    auto out = role(name, {}, std::move(own_labels));
    for (const auto& label : labels)
        (*out->mutable_aggregationrule()
              ->add_clusterroleselectors()
              ->mutable_matchlabels())[label] = "true";
    return out;
}

std::string resources_of(const google::protobuf::RepeatedPtrField<api::rbac::PolicyRule>& rules) {
    std::string out;
    for (const auto& rule : rules)
        out += (out.empty() ? "" : " ") + rule.resources(0);
    return out;
}

TEST(AggregatedRules, ComeSelectorBySelectorRoleByRoleAndOnce) {
    const std::vector<api::ObjectPtr> roles{
        role("a", {"pods", "secrets"}, {"second"}), role("b", {"nodes", "pods"}, {"first"}),
        role("c", {"events"}), role("self", {"all"}, {"first"})};
    const auto rules =
        controllers::aggregated_rules(*aggregated("self", {"first", "second"}), roles);
    ASSERT_TRUE(rules);
    EXPECT_EQ(resources_of(*rules), "nodes pods secrets");
}

class ClusterRoleTest : public test::Cluster {
  protected:
    std::string rules(const std::string& name) const {
        return resources_of(server_->find<ClusterRole>(name)->rules());
    }
};

TEST_F(ClusterRoleTest, AnAggregatedRoleHoldsWhatOthersHold) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(aggregated("all", {"for-all"}));
        server_->put(aggregated("some", {"for-some"}, {"for-all"}));
        server_->put(role("pods", {"pods"}, {"for-some"}));
        std::vector<std::unique_ptr<api::Controller>> one;
        one.push_back(controllers::make_cluster_role_aggregation(loop_, client_, *informers_));
        co_await start(std::move(one));
        EXPECT_TRUE(co_await test::eventually([this] { return rules("all") == "pods"; }));
        server_->put(role("nodes", {"nodes"}, {"for-some"}));
        EXPECT_TRUE(co_await test::eventually([this] { return rules("all") == "nodes pods"; }));
        server_->put(role("pods", {"pods"}));
        EXPECT_TRUE(co_await test::eventually([this] { return rules("all") == "nodes"; }));
        EXPECT_EQ(rules("some"), "nodes");
        server_->erase(api::resource_of<ClusterRole>(), "nodes");
        EXPECT_TRUE(co_await test::eventually([this] { return rules("all").empty(); }));
        co_await stop();
    });
}

}  // namespace
