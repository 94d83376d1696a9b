// Autoscalers on the real API; the metrics are the test's.

#include "api/client/forwarding_client.h"
#include "controllers/workloads/autoscaler.h"

#include "api/codec/yaml.h"
#include "api/status.h"
#include "controllers/workloads/deployment.h"
#include "controllers/workloads/replicaset.h"
#include "test/controllers/live_cluster.h"

namespace {

using api::apps::Deployment;
using Scaler = api::autoscalingv2::HorizontalPodAutoscaler;

// Answers metrics as their API servers would.
class Measured final : public api::ForwardingClient {
  public:
    using ForwardingClient::ForwardingClient;
    base::Task<boost::json::value> get_json(std::string path) override {
        last_path = path;
        const auto it = answers.find(path.substr(0, path.find('?')));
        if (it == answers.end()) co_return api::no_such_path();
        co_return api::parse_yaml(it->second);
    }
    std::map<std::string, std::string> answers;
    std::string last_path;
};

class AutoscalerTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> begin() {
        measured_ = std::make_shared<Measured>(client_);
        controllers::AutoscalerOptions options;
        options.sync_period = base::Millis(20);
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_deployment(loop_, client_, *informers_, *events_));
        all.push_back(controllers::make_replicaset(loop_, client_, *informers_, *events_));
        all.push_back(
            controllers::make_autoscaler(loop_, measured_, *informers_, *events_, options));
        co_await start(std::move(all));
        run_pods([](api::core::Pod* pod) {
            make_ready(pod);
            *pod->mutable_status()->mutable_starttime() =
                api::to_time(api::wall_now() - std::chrono::hours(1));
        });
    }
    base::Awaitable<void> deploy(int replicas) {
        co_await create(
            "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: " +
            std::to_string(replicas) +
            ", selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, "
            "spec: {containers: [{name: main, image: a, resources: {requests: {cpu: 100m}}}]}}}}");
    }
    base::Awaitable<void> scale_it(const std::string& name, const std::string& more) {
        co_await create(
            "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: "
            "{name: " +
            name +
            "}, spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: "
            "web}, " +
            more + "}}");
    }
    // What each pod uses.
    void use(const std::string& cpu) {
        std::string items;
        for (const auto& pod : pods())
            items += "{metadata: {name: " + pod->metadata().name() +
                     "}, timestamp: '2026-01-01T00:00:00Z', window: 10s, containers: [{name: main, "
                     "usage: {cpu: " +
                     cpu + "}}]},";
        measured_->answers["/apis/metrics.k8s.io/v1beta1/namespaces/default/pods"] =
            "{items: [" + items + "]}";
    }
    int replicas() { return find<Deployment>("default/web")->spec().replicas(); }
    // "AbleToScale=True SucceededRescale"
    std::string condition(const std::string& type, const std::string& name = "h") {
        const auto scaler = find<Scaler>("default/" + name);
        if (scaler == nullptr) return "";
        for (const auto& c : scaler->status().conditions())
            if (c.type() == type) return c.status() + " " + c.reason() + ": " + c.message();
        return "";
    }
    bool has_event(const std::string& text) {
        const auto all = events_of("h");
        return std::find(all.begin(), all.end(), text) != all.end();
    }

    std::shared_ptr<Measured> measured_;
};

TEST_F(AutoscalerTest, FollowsTheUseOfTheCpu) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await deploy(2);
        co_await scale_it("h",
                          "maxReplicas: 5, metrics: [{type: Resource, resource: {name: cpu, "
                          "target: {type: Utilization, averageUtilization: 50}}}]");
        EXPECT_TRUE(co_await test::eventually([this] {
            return condition("ScalingActive") ==
                   "False FailedGetResourceMetric: the HPA was unable to compute the replica "
                   "count: failed to get cpu utilization: unable to get metrics for resource cpu: "
                   "unable to fetch metrics from resource metrics API: the server could not find "
                   "the requested resource (get pods.metrics.k8s.io)";
        })) << condition("ScalingActive");
        EXPECT_TRUE(co_await test::eventually([this] { return pods().size() == 2; }));
        use("100m");
        EXPECT_TRUE(co_await test::eventually([this] { return replicas() == 4; }));
        EXPECT_TRUE(co_await test::eventually([this] {
            return has_event(
                "SuccessfulRescale: New size: 4; reason: cpu resource utilization "
                "(percentage of request) above target");
        }));
        EXPECT_EQ(measured_->last_path,
                  "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods?labelSelector=app%3Dweb");
        // The two new ones were not measured yet; with them there is no more to do.
        EXPECT_TRUE(co_await test::eventually([this] { return pods().size() == 4; }));
        use("50m");
        EXPECT_TRUE(co_await test::eventually([this] {
            const auto& status = find<Scaler>("default/h")->status();
            return status.currentmetrics_size() == 1 && status.currentreplicas() == 4 &&
                   status.currentmetrics(0).resource().current().averageutilization() == 50;
        }));
        EXPECT_EQ(condition("ScalingActive"),
                  "True ValidMetricFound: the HPA was able to successfully calculate a replica "
                  "count from cpu resource utilization (percentage of request)");
        // Settled: nothing more is written.
        const auto version = find<Scaler>("default/h")->metadata().resourceversion();
        (void)co_await base::sleep_for(base::Millis(100));
        EXPECT_EQ(find<Scaler>("default/h")->metadata().resourceversion(), version);
        co_await change<Scaler>("default/h",
                                [](auto* h) { h->mutable_spec()->set_maxreplicas(3); });
        EXPECT_TRUE(co_await test::eventually([this] { return replicas() == 3; }));
        co_await stop();
    });
}

TEST_F(AutoscalerTest, TwoOfThemLeaveThePodsAlone) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await deploy(2);
        co_await scale_it("h", "maxReplicas: 5");
        co_await scale_it("i", "maxReplicas: 5");
        EXPECT_TRUE(co_await test::eventually([this] {
            return condition("ScalingActive") ==
                   "False AmbiguousSelector: pods by selector app=web are controlled by more than "
                   "one HPA (e.g. [default/h default/i])";
        })) << condition("ScalingActive");
        co_await stop();
    });
}

TEST_F(AutoscalerTest, AsksOtherServersForOtherMetrics) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await deploy(1);
        measured_->answers["/apis/custom.metrics.k8s.io/v1beta2"] = "{resources: []}";
        const std::string custom = "/apis/custom.metrics.k8s.io/v1beta2/namespaces/default/";
        measured_->answers[custom + "ingresses.networking.k8s.io/main/qps"] =
            "{items: [{describedObject: {name: main}, value: '30'}]}";
        measured_->answers["/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue"] =
            "{items: [{value: '20'}, {value: '20'}]}";
        co_await scale_it(
            "h",
            "maxReplicas: 9, metrics: [{type: Object, object: {metric: {name: qps}, "
            "describedObject: {apiVersion: networking.k8s.io/v1, kind: Ingress, name: main}, "
            "target: {type: Value, value: 10}}}, {type: External, external: {metric: {name: queue, "
            "selector: {matchLabels: {topic: a}}}, target: {type: AverageValue, averageValue: "
            "10}}}]");
        EXPECT_TRUE(co_await test::eventually([this] { return replicas() == 4; }));
        EXPECT_TRUE(co_await test::eventually([this] {
            return has_event(
                "SuccessfulRescale: New size: 4; reason: external metric "
                "queue(&LabelSelector{MatchLabels:map[string]string{topic: "
                "a,},MatchExpressions:[]LabelSelectorRequirement{},}) above target");
        }));
        // One that fails does not keep the others from adding pods, but from taking them away.
        measured_->answers.erase(custom + "ingresses.networking.k8s.io/main/qps");
        measured_->answers["/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue"] =
            "{items: [{value: '60'}]}";
        EXPECT_TRUE(co_await test::eventually([this] { return replicas() == 6; }));
        measured_->answers["/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue"] =
            "{items: [{value: '10'}]}";
        EXPECT_TRUE(co_await test::eventually([this] {
            return condition("ScalingActive").starts_with("False FailedGetObjectMetric");
        }));
        EXPECT_EQ(replicas(), 6);
        co_await stop();
    });
}

TEST_F(AutoscalerTest, TellsWhatItCannotScale) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await scale_it("h", "maxReplicas: 5");
        EXPECT_TRUE(co_await test::eventually([this] {
            return condition("AbleToScale") ==
                   "False FailedGetScale: the HPA controller was unable to get the target's "
                   "current scale: deployments.apps \"web\" not found";
        })) << condition("AbleToScale");
        co_await deploy(0);
        EXPECT_TRUE(co_await test::eventually(
            [this] { return condition("ScalingActive").starts_with("False ScalingDisabled"); }));
        EXPECT_EQ(replicas(), 0);
        co_await stop();
    });
}

}  // namespace
