// Claims of devices: from templates, reserved, freed.

#include "controllers/nodes/resource_claims.h"

#include "test/controllers/live_cluster.h"
#include "test/controllers/plans.h"

namespace {

using api::core::Pod;
using controllers::devices::ResourceClaim;
using controllers::devices::ResourceClaimTemplate;
using controllers_test::parse;

TEST(ResourceClaims, AreCalledAfterPodAndClaim) {
    const auto name = [](const std::string& pod, const std::string& claim) {
        const auto p = parse<Pod>("{metadata: {name: " + pod + ", uid: u}}");
        return controllers::claim_from_template(*p, claim, ResourceClaimTemplate())
            ->metadata()
            .generatename();
    };
    EXPECT_EQ(name("web-0", "gpu"), "web-0-gpu-");
    const std::string cut = name(std::string(100, 'p'), std::string(20, 'c'));
    EXPECT_EQ(cut, std::string(46, 'p') + "-" + std::string(9, 'c'));
}

class ResourceClaimsTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> begin() {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_resource_claims(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
    }
    base::Awaitable<void> run(const std::string& more) {
        co_await create("{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {" + more +
                        " containers: [{name: main, image: a}], resourceClaims: [{name: gpu, "
                        "resourceClaimTemplateName: t}]}}");
    }
    base::Awaitable<void> make_template() {
        co_await create(
            "{apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: t}, "
            "spec: {metadata: {labels: {l: m}}, spec: {devices: {requests: [{name: r, exactly: "
            "{deviceClassName: gpu.example.com}}]}}}}");
    }
    api::Ptr<ResourceClaim> claim() {
        const auto claims = all<ResourceClaim>();
        return claims.size() == 1 ? claims[0] : nullptr;
    }
    // The scheduler's part.
    base::Awaitable<void> allocate() {
        const std::string key = api::key_of(*claim());
        co_await change<ResourceClaim>(key, [](auto* c) {
            c->mutable_metadata()->add_finalizers("resource.kubernetes.io/delete-protection");
        });
        co_await change<ResourceClaim>(
            key,
            [](auto* c) {
                auto* result =
                    c->mutable_status()->mutable_allocation()->mutable_devices()->add_results();
                result->set_request("r");
                result->set_driver("gpu.example.com");
                result->set_pool("n1");
                result->set_device("gpu-0");
                // What a driver reports about the device must not block deallocation.
                auto* reported = c->mutable_status()->add_devices();
                reported->set_driver("gpu.example.com");
                reported->set_pool("n1");
                reported->set_device("gpu-0");
            },
            true);
    }
};

TEST_F(ResourceClaimsTest, ComeFromTemplatesAndGoWithTheirPod) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await run("nodeName: n1,");
        EXPECT_TRUE(co_await test::eventually([this] {
            const auto told = events_of("a");
            return !told.empty() &&
                   told[0] ==
                       "FailedResourceClaimCreation: PodResourceClaim gpu: resource claim template "
                       "\"t\": resourceclaimtemplate.resource.k8s.io \"t\" not found";
        }));
        co_await make_template();
        EXPECT_TRUE(co_await test::eventually([this] {
            const auto pod = find<Pod>("default/a");
            return claim() != nullptr && pod->status().resourceclaimstatuses_size() == 1 &&
                   pod->status().resourceclaimstatuses(0).resourceclaimname() ==
                       claim()->metadata().name();
        }));
        EXPECT_EQ(api::label(*claim(), "l"), "m");
        EXPECT_TRUE(claim()->metadata().name().starts_with("a-gpu-"));
        co_await allocate();
        EXPECT_TRUE(co_await test::eventually([this] {
            return claim()->status().reservedfor_size() == 1 &&
                   claim()->status().reservedfor(0).name() == "a";
        }));
        // One that has ended needs nothing.
        co_await change<Pod>(
            "default/a", [](auto* p) { make_ended(p, 0); }, true);
        EXPECT_TRUE(co_await test::eventually([this] { return all<ResourceClaim>().empty(); }));
        co_await stop();
    });
}

TEST_F(ResourceClaimsTest, OneOfItsOwnIsFreedAndStays) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await create(
            "{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: mine}, spec: "
            "{devices: {requests: [{name: r, exactly: {deviceClassName: gpu.example.com}}]}}}");
        co_await create(
            "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {nodeName: n1, containers: "
            "[{name: main, image: a}], resourceClaims: [{name: gpu, resourceClaimName: mine}]}}");
        EXPECT_TRUE(co_await test::eventually([this] { return claim() != nullptr; }));
        co_await allocate();
        EXPECT_TRUE(co_await test::eventually(
            [this] { return claim()->status().reservedfor_size() == 1; }));
        api::DeleteOptions now;
        now.grace_period_seconds = 0;
        EXPECT_TRUE(co_await client_->remove<Pod>("default", "a", std::move(now)));
        EXPECT_TRUE(co_await test::eventually([this] {
            return claim()->status().reservedfor().empty() && !claim()->status().has_allocation() &&
                   claim()->metadata().finalizers().empty();
        }));
        co_await stop();
    });
}

}  // namespace
