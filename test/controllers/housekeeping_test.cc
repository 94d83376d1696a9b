// Quota, pod GC, node CIDRs, claims and credentials when writes fail, caches lag or objects are
// odd.

#include "api/proto/certificates_v1.pb.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/status.h"
#include "controllers/auth/legacy_tokens.h"
#include "controllers/auth/trust_bundles.h"
#include "controllers/housekeeping/resource_quota.h"
#include "controllers/network/node_ranges.h"
#include "controllers/nodes/device_eviction.h"
#include "controllers/nodes/node_lifecycle.h"
#include "controllers/nodes/pod_gc.h"
#include "controllers/nodes/resource_claims.h"
#include "net/pki.h"
#include "test/controllers/fixture.h"
#include "test/controllers/plans.h"

namespace {

using api::core::Node;
using api::core::Pod;
using api::core::ResourceQuota;
using api::core::Secret;
using controllers::devices::ResourceClaim;

class HousekeepingTest : public test::Cluster {
  protected:
    // Stores an object without validation. `metadata` and `rest` are YAML fields.
    template <class T>
    api::Ptr<T> store(const std::string& metadata, const std::string& rest) {
        auto object = controllers_test::parse<T>("{metadata: {" + metadata + "}, " + rest + "}");
        if (api::resource_of<T>().namespaced && object->metadata().namespace_().empty())
            object->mutable_metadata()->set_namespace_("default");
        return api::as<T>(server_->put(object));
    }
    void reject_writes_to(const std::string& name) {
        server_->reactor = [name](const test::Call& call) -> std::optional<base::Error> {
            if (!call.writes() || call.name != name) return std::nullopt;
            return api::forbidden(call.resource, name, "denied by a webhook");
        };
    }
    std::string used_pods() const {
        const auto quota = server_->find<ResourceQuota>("default/q");
        return quota->status().used().contains("pods") ? quota->status().used().at("pods").string()
                                                       : "";
    }
    bool has_event(const std::string& message) const {
        return std::ranges::any_of(server_->all<api::core::Event>(),
                                   [&](const auto& event) { return event->message() == message; });
    }
};

TEST_F(HousekeepingTest, QuotaIsReleasedByAPodThatOutlivedItsGracePeriod) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        // A quota that waits for a finalizer is still enforced.
        store<ResourceQuota>(
            "name: q, finalizers: [a/b], deletionTimestamp: '2020-01-01T00:00:00Z'",
            "spec: {hard: {pods: '5'}}");
        auto pod = test::pod("a", "n1");
        *pod->mutable_metadata()->mutable_deletiontimestamp() = api::to_time(api::wall_now());
        pod->mutable_metadata()->set_deletiongraceperiodseconds(3600);
        server_->put(pod);
        co_await start(controllers::make_resource_quota(loop_, client_, *informers_));
        EXPECT_TRUE(co_await test::eventually([this] { return used_pods() == "1"; }));
        pod->mutable_metadata()->mutable_deletiontimestamp()->set_seconds(1000);
        server_->put(pod);
        EXPECT_TRUE(co_await test::eventually([this] { return used_pods() == "0"; }));
        // The status as it is when the grace period ends after the last count.
        auto stale = api::copy(*server_->find<ResourceQuota>("default/q"));
        (*stale->mutable_status()->mutable_used())["pods"].set_string("1");
        server_->put(stale);
        server_->erase(api::resource_of<Pod>(), "default/a");
        EXPECT_TRUE(co_await test::eventually([this] { return used_pods() == "0"; }));
        co_await stop();
    });
}

TEST_F(HousekeepingTest, PodGcDeletesEvictedPodsBeforeOlderOnes) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        store<Pod>("name: a, creationTimestamp: '2020-01-01T00:00:00Z'",
                   "status: {phase: Succeeded}");
        store<Pod>("name: b, creationTimestamp: '2021-01-01T00:00:00Z'",
                   "status: {phase: Failed, reason: Evicted}");
        co_await start(controllers::make_pod_gc(loop_, client_, *informers_, base::Millis(10), 1));
        EXPECT_TRUE(co_await test::eventually([this] { return server_->all<Pod>().size() == 1; }));
        EXPECT_NE(server_->find<Pod>("default/a"), nullptr);
        co_await stop();
    });
}

TEST_F(HousekeepingTest, PatchesThatTimeOutDoNotUseUpNodeCidrs) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        int failures = 3;
        server_->reactor = [&](const test::Call& call) -> std::optional<base::Error> {
            if (call.verb != "patch" || call.resource != "nodes" || failures-- <= 0)
                return std::nullopt;
            return base::unavailable("no quorum");
        };
        server_->put(node("n1"));
        std::vector<controllers::AddressBlocks> blocks;
        blocks.push_back(*controllers::AddressBlocks::make("10.244.0.0/23", 24));
        co_await start(controllers::make_node_ranges(loop_, client_, *informers_, *events_,
                                                     std::move(blocks)));
        const auto assigned = [this] {
            return server_->find<Node>("n1")->spec().podcidr() == "10.244.0.0/24";
        };
        EXPECT_TRUE(co_await test::eventually(assigned));
        co_await stop();
    });
}

TEST_F(HousekeepingTest, NodesThatJoinAndLeaveGetEvents) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("n1"));
        co_await start(controllers::make_node_lifecycle(loop_, client_, *informers_, *events_,
                                                        base::Millis(60'000)));
        EXPECT_TRUE(co_await test::eventually(
            [this] { return has_event("Node n1 event: Registered Node n1 in Controller"); }));
        server_->erase(api::resource_of<Node>(), "n1");
        EXPECT_TRUE(co_await test::eventually(
            [this] { return has_event("Node n1 event: Removing Node n1 from Controller"); }));
        co_await stop();
    });
}

TEST_F(HousekeepingTest, AResourceClaimThatTheCacheLacksIsNotCreatedAgain) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        store<controllers::devices::ResourceClaimTemplate>("name: t", "spec: {}");
        co_await start(controllers::make_resource_claims(loop_, client_, *informers_, *events_));
        server_->hold(&api::resource_of<ResourceClaim>());
        store<ResourceClaim>(
            "name: c, ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: u, controller: "
            "true}]",
            "spec: {}");
        store<Pod>("name: a, uid: u",
                   "spec: {resourceClaims: [{name: gpu, resourceClaimTemplateName: t}]}, status: "
                   "{resourceClaimStatuses: [{name: gpu, resourceClaimName: c}]}");
        EXPECT_TRUE(co_await test::eventually(
            [this] { return server_->count("get", "resourceclaims") > 0; }));
        (void)co_await base::sleep_for(base::Millis(50));
        EXPECT_EQ(server_->count("create", "resourceclaims"), 0);
        server_->hold(nullptr);
        co_await stop();
    });
}

TEST_F(HousekeepingTest, ADeviceTaintEvictsTheOtherPodsWhenOneEvictionFails) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        using Rule = controllers::devices::DeviceTaintRule;
        std::string consumers;
        for (const std::string name : {"a", "b"})
            consumers += fmt::format("{{resource: pods, name: {}, uid: '{}'}},", name,
                                     api::meta_of(*server_->put(test::pod(name, "n1"))).uid());
        store<ResourceClaim>("name: c",
                             "status: {allocation: {devices: {results: [{request: r, driver: d, "
                             "pool: p, device: x}]}}, reservedFor: [" +
                                 consumers + "]}");
        store<Rule>("name: r",
                    "spec: {deviceSelector: {pool: p}, taint: {key: k, effect: NoExecute, "
                    "timeAdded: '2020-01-01T00:00:00Z'}}");
        reject_writes_to("a");
        co_await start(controllers::make_device_eviction(loop_, client_, *informers_, *events_));
        const auto reported = [this] {
            const auto rule = server_->find<Rule>("r");
            return !rule->status().conditions().empty() &&
                   rule->status().conditions(0).message() ==
                       "1 pod needs to be evicted in 1 namespace. 1 pod evicted since starting the "
                       "controller.";
        };
        EXPECT_TRUE(co_await test::eventually(reported));
        co_await stop();
    });
}

TEST_F(HousekeepingTest, ALegacyTokenThatCannotBeWrittenDoesNotKeepOthersValid) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        static constexpr const char* kInvalidSince = "kubernetes.io/legacy-token-invalid-since";
        store<api::core::ConfigMap>(
            "namespace: kube-system, name: kube-apiserver-legacy-service-account-token-tracking",
            "data: {since: '2001-01-01'}");
        store<api::core::ServiceAccount>("name: sa", "secrets: [{name: a}, {name: b}]");
        for (const char* name : {"a", "b"})
            store<Secret>(fmt::format("name: {}, labels: {{{}: not-a-date}}, annotations: "
                                      "{{kubernetes.io/service-account.name: sa}}",
                                      name, kInvalidSince),
                          "type: kubernetes.io/service-account-token");
        reject_writes_to("a");
        const auto clock = [] { return api::wall_now() + std::chrono::days(400); };
        co_await start(controllers::make_legacy_tokens(loop_, client_, *informers_, clock));
        const auto invalidated = [this] {
            return api::label(*server_->find<Secret>("default/b"), kInvalidSince) != "not-a-date";
        };
        EXPECT_TRUE(co_await test::eventually(invalidated));
        co_await stop();
    });
}

class TrustBundleTest : public test::Cluster {
  protected:
    controllers::Authority authority_{net::make_ca("cluster")->certificate};
};

TEST_F(TrustBundleTest, AModifiedBundleIsRepaired) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        using api::certificates::ClusterTrustBundle;
        co_await start(controllers::make_trust_bundle_publisher(loop_, client_, authority_));
        const auto published = [this] {
            const auto all = server_->all<ClusterTrustBundle>();
            return all.size() == 1 && all[0]->spec().trustbundle() == authority_.pem();
        };
        EXPECT_TRUE(co_await test::eventually(published));
        auto modified = api::copy(*server_->all<ClusterTrustBundle>().at(0));
        modified->mutable_spec()->set_trustbundle(net::make_ca("other")->certificate);
        server_->put(modified);
        EXPECT_TRUE(co_await test::eventually(published));
        co_await stop();
    });
}

}  // namespace
