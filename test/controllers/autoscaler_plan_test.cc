// What an autoscaler makes of what was measured: numbers in, numbers out.

#include "api/quantity.h"
#include "controllers/workloads/autoscaler.h"
#include "controllers/workloads/autoscaler_limits.h"
#include "controllers/workloads/autoscaler_usage.h"
#include "controllers/workloads/metrics_api.h"
#include "test/controllers/plans.h"

namespace {

using api::autoscalingv2::HorizontalPodAutoscalerSpec;
using api::core::Pod;
using controllers::Proposal;
using controllers::Samples;
using controllers::ScaledPods;
using controllers_test::kNow;
using std::chrono::seconds;

// Each letter is a pod p0, p1, …: r ready for an hour, p pending, d being deleted, f failed, s
// started a minute ago and not ready, w the same but ready since then, n never ready, b broke
// later.
ScaledPods pods(const std::string& kinds, const char* request = "1") {
    ScaledPods out;
    for (const char kind : kinds) {
        auto pod = std::make_shared<Pod>();
        pod->mutable_metadata()->set_name("p" + std::to_string(out.pods.size()));
        auto* container = pod->mutable_spec()->add_containers();
        container->set_name("main");
        if (*request != '\0')
            (*container->mutable_resources()->mutable_requests())["cpu"].set_string(request);
        auto* status = pod->mutable_status();
        status->set_phase(kind == 'p' ? "Pending" : kind == 'f' ? "Failed" : "Running");
        const bool is_new = kind == 's' || kind == 'w';
        const auto started = kNow - (is_new ? seconds(60) : seconds(3600));
        *status->mutable_starttime() = api::to_time(started);
        auto* ready = status->add_conditions();
        ready->set_type("Ready");
        ready->set_status(kind == 's' || kind == 'n' || kind == 'b' ? "False" : "True");
        *ready->mutable_lasttransitiontime() = api::to_time(
            kind == 'w' ? kNow - seconds(10) : started + seconds(kind == 'b' ? 600 : 5));
        if (kind == 'd') *pod->mutable_metadata()->mutable_deletiontimestamp() = api::to_time(kNow);
        out.pods.push_back(std::move(pod));
    }
    out.wanted = out.observed = static_cast<std::int32_t>(kinds.size());
    out.now = kNow;
    return out;
}

// In thousandths; below 0: the pod was not measured.
Samples samples(const std::vector<std::int64_t>& values) {
    Samples out;
    for (std::size_t i = 0; i < values.size(); ++i)
        if (values[i] >= 0) out["p" + std::to_string(i)] = {values[i], kNow, seconds(30)};
    return out;
}

std::string text(const base::Result<Proposal>& p) {
    return p ? fmt::format("{} {}%", p->replicas, p->percent) : p.error().message;
}

TEST(AutoscalerUsage, PercentOfWhatPodsRequest) {
    const struct {
        const char* what;
        const char* pods;
        std::vector<std::int64_t> used;
        int target;
        const char* wanted;
    } kCases[] = {
        {"as much as wanted", "rr", {500, 500}, 50, "2 50%"},
        {"within a tenth", "rr", {550, 540}, 50, "2 54%"},
        {"more", "rr", {900, 700}, 50, "4 80%"},
        {"less", "rrrr", {100, 100, 100, 100}, 50, "1 10%"},
        {"nothing at all", "rr", {0, 0}, 50, "0 0%"},
        {"pods that end do not count", "rrdf", {900, 700, 900, 900}, 50, "4 80%"},
        {"an unready pod would use nothing of more", "rrp", {900, 900, -1}, 50, "4 90%"},
        {"and may take the reason away", "rrpp", {600, 600, -1, -1}, 50, "4 60%"},
        {"one that was not measured uses all when there would be less",
         "rrr",
         {100, 100, -1},
         50,
         "3 10%"},
        {"or the target where that is more", "rrrr", {10, 10, 10, -1}, 150, "2 1%"},
        {"and nothing when there would be more", "rrr", {1000, 1000, -1}, 50, "4 100%"},
        {"a CPU that starts does not count", "rs", {500, 5000}, 50, "2 50%"},
        {"nor a sample from before it was ready", "rw", {500, 5000}, 50, "2 50%"},
        {"nor of a pod that never was", "rn", {500, 5000}, 50, "2 50%"},
        {"but of one that was", "rb", {500, 1500}, 50, "4 100%"},
        {"nobody was measured",
         "pp",
         {-1, -1},
         50,
         "did not receive metrics for targeted pods (pods might be unready)"},
        {"nobody is there",
         "",
         {},
         50,
         "no pods returned by selector while calculating replica count"},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(
            text(controllers::by_utilization(pods(c.pods), samples(c.used), "cpu", "", c.target)),
            c.wanted)
            << c.what;
    EXPECT_EQ(text(controllers::by_utilization(pods("r", ""), samples({500}), "cpu", "", 50)),
              "missing request for cpu in container main of Pod p0");
    EXPECT_EQ(text(controllers::by_utilization(pods("r"), samples({500}), "cpu", "side", 50)),
              "container side not found in Pod p0");
    // Sums that exceed an int64.
    EXPECT_EQ(text(controllers::by_utilization(pods("rr", "8E"), samples({INT64_MAX, INT64_MAX}),
                                               "cpu", "", 50)),
              "4 100%");
}

TEST(AutoscalerUsage, AveragesAndValues) {
    const auto average = [](const char* kinds, const std::vector<std::int64_t>& values,
                            std::int64_t target) {
        const auto p = controllers::by_average(pods(kinds), samples(values), "", target);
        return p ? fmt::format("{} {}", p->replicas, p->usage) : p.error().message;
    };
    EXPECT_EQ(average("rr", {20'000, 10'000}, 10'000), "3 15000");
    EXPECT_EQ(average("rrr", {1'000, 1'000, -1}, 10'000), "2 1000");
    EXPECT_EQ(average("ss", {20'000, 20'000}, 10'000), "4 20000") << "only a CPU is busy at first";
    const auto value = [](const char* kinds, std::int64_t measured, std::int64_t target) {
        const auto p = controllers::by_value(pods(kinds), measured, target);
        return p ? p->replicas : -1;
    };
    EXPECT_EQ(value("rr", 30'000, 10'000), 6);
    EXPECT_EQ(value("rp", 30'000, 10'000), 3) << "ready ones share it";
    EXPECT_EQ(value("rr", 10'500, 10'000), 2);
    EXPECT_EQ(value("", 30'000, 10'000), 3) << "from none, one is the measure";
    EXPECT_EQ(value("", 0, 10'000), 0);
    const auto share = [](int observed, std::int64_t measured, std::int64_t target) {
        ScaledPods scaled;
        scaled.observed = observed;
        const auto p = controllers::by_share(scaled, measured, target);
        return fmt::format("{} {}", p.replicas, p.usage);
    };
    EXPECT_EQ(share(2, 50'000, 10'000), "5 25000");
    EXPECT_EQ(share(2, 21'000, 10'000), "2 10500");
    EXPECT_EQ(share(0, 21'000, 10'000), "3 0");
    EXPECT_EQ(share(0, 0, 10'000), "0 0");
}

HorizontalPodAutoscalerSpec spec(const std::string& yaml) {
    return controllers_test::parse<api::autoscalingv2::HorizontalPodAutoscaler>("{spec: " + yaml +
                                                                                "}")
        ->spec();
}

// A line each: seconds, present number, what metrics ask for, and what has to come of it.
struct Step {
    int at;
    int current;
    int wanted;
    const char* result;
};
void follow(const char* what, const HorizontalPodAutoscalerSpec& of,
            const std::vector<Step>& steps) {
    controllers::ScaleHistory history;
    for (const auto& step : steps) {
        controllers::Wish wish;
        wish.current = step.current;
        wish.wanted = step.wanted;
        wish.least = of.has_minreplicas() ? of.minreplicas() : 1;
        wish.now = kNow + seconds(step.at);
        const auto out = controllers::limit_replicas(of, wish, &history);
        EXPECT_EQ(fmt::format("{} {} {}", out.replicas, out.able.reason, out.range.reason),
                  step.result)
            << what << ", second " << step.at;
        if (out.replicas != step.current)
            controllers::note_change(out.replicas - step.current, wish.now, &history);
    }
}

TEST(AutoscalerLimits, WithoutABehavior) {
    const auto plain = spec("{minReplicas: 2, maxReplicas: 30}");
    follow("up at once, but not by more than twice", plain,
           {{0, 2, 9, "4 ReadyForNewScale ScaleUpLimit"},
            {15, 4, 9, "8 ReadyForNewScale ScaleUpLimit"},
            {30, 8, 9, "9 ReadyForNewScale DesiredWithinRange"},
            {45, 20, 99, "30 ReadyForNewScale TooManyReplicas"}});
    follow("down after five minutes", plain,
           {{0, 9, 9, "9 ReadyForNewScale DesiredWithinRange"},
            {15, 9, 1, "9 ScaleDownStabilized DesiredWithinRange"},
            {299, 9, 3, "9 ScaleDownStabilized DesiredWithinRange"},
            {301, 9, 1, "3 ScaleDownStabilized DesiredWithinRange"},
            {700, 3, 1, "2 ReadyForNewScale TooFewReplicas"}});
}

TEST(AutoscalerLimits, PoliciesAndWindows) {
    follow("so many pods a minute",
           spec("{maxReplicas: 100, behavior: {scaleUp: {selectPolicy: Max, policies: [{type: "
                "Pods, value: 3, periodSeconds: 60}]}}}"),
           {{0, 1, 50, "4 ReadyForNewScale ScaleUpLimit"},
            {15, 4, 50, "4 ReadyForNewScale ScaleUpLimit"},
            {61, 4, 50, "7 ReadyForNewScale ScaleUpLimit"}});
    const std::string both =
        "policies: [{type: Pods, value: 4, periodSeconds: 15}, {type: Percent, value: 100, "
        "periodSeconds: 15}]";
    follow("the greatest change", spec("{maxReplicas: 100, behavior: {scaleUp: {" + both + "}}}"),
           {{0, 10, 50, "20 ReadyForNewScale ScaleUpLimit"}});
    follow("the least",
           spec("{maxReplicas: 100, behavior: {scaleUp: {selectPolicy: Min, " + both + "}}}"),
           {{0, 10, 50, "14 ReadyForNewScale ScaleUpLimit"}});
    follow("none",
           spec("{maxReplicas: 100, behavior: {scaleUp: {selectPolicy: Disabled, " + both + "}}}"),
           {{0, 10, 50, "10 ReadyForNewScale ScaleUpLimit"}});
    follow("slowly down",
           spec("{maxReplicas: 100, behavior: {scaleDown: {stabilizationWindowSeconds: 0, "
                "policies: [{type: Percent, value: 10, periodSeconds: 60}]}}}"),
           {{0, 80, 5, "72 ReadyForNewScale ScaleDownLimit"},
            {15, 72, 5, "72 ReadyForNewScale ScaleDownLimit"},
            {75, 72, 5, "64 ReadyForNewScale ScaleDownLimit"}});
    follow("both directions wait",
           spec("{maxReplicas: 100, behavior: {scaleUp: {stabilizationWindowSeconds: 60, " + both +
                "}, scaleDown: {stabilizationWindowSeconds: 30, " + both + "}}}"),
           {{0, 10, 10, "10 ReadyForNewScale DesiredWithinRange"},
            {15, 10, 12, "10 ScaleUpStabilized DesiredWithinRange"},
            {61, 10, 15, "12 ScaleUpStabilized DesiredWithinRange"},
            {70, 12, 3, "12 ScaleDownStabilized DesiredWithinRange"},
            {101, 12, 3, "3 ReadyForNewScale DesiredWithinRange"}});
    follow("five minutes down where nothing is said",
           spec("{maxReplicas: 100, behavior: {scaleDown: {" + both + "}}}"),
           {{0, 10, 10, "10 ReadyForNewScale DesiredWithinRange"},
            {200, 10, 2, "10 ScaleDownStabilized DesiredWithinRange"},
            {301, 10, 2, "2 ReadyForNewScale DesiredWithinRange"}});
}

TEST(AutoscalerLimits, RemembersAnHourAtMost) {
    const auto plain = spec("{maxReplicas: 100000}");
    controllers::ScaleHistory history;
    for (int i = 0; i < 2000; ++i) {
        controllers::Wish wish;
        wish.wanted = wish.current = i;
        wish.now = kNow + seconds(15 * i);
        controllers::limit_replicas(plain, wish, &history);
        controllers::note_change(1, wish.now, &history);
    }
    EXPECT_LE(history.recommended.size(), 241u);
    EXPECT_LE(history.changes.size(), 121u);
}

TEST(AutoscalerBounds, WhatNeedsNoMetrics) {
    const auto decide = [](const char* yaml, int current, bool zeroed) -> std::string {
        const auto out = controllers::decide_by_bounds(spec(yaml), current, zeroed);
        return out ? fmt::format("{} {}", out->replicas, out->reason) : "ask";
    };
    EXPECT_EQ(decide("{maxReplicas: 5}", 6, false),
              "5 Current number of replicas above Spec.MaxReplicas");
    EXPECT_EQ(decide("{minReplicas: 3, maxReplicas: 5}", 2, false),
              "3 Current number of replicas below Spec.MinReplicas");
    EXPECT_EQ(decide("{maxReplicas: 5}", 5, false), "ask");
    EXPECT_EQ(decide("{maxReplicas: 5}", 0, false), "0 ");
    EXPECT_EQ(decide("{maxReplicas: 5}", 0, true), "ask") << "it may not stay at none any more";
    EXPECT_EQ(decide("{minReplicas: 0, maxReplicas: 5, metrics: [{type: Resource}]}", 0, true),
              "0 ");
    EXPECT_EQ(decide("{minReplicas: 0, maxReplicas: 5, metrics: [{type: External}]}", 0, true),
              "ask");
}

boost::json::value json(const std::string& yaml) {
    return *api::parse_yaml(yaml);
}

TEST(MetricsApi, ReadsWhatServersSay) {
    const auto list = json(R"({items: [
        {metadata: {name: a}, timestamp: "2026-01-02T03:04:05Z", window: 20.5s, containers: [
            {name: main, usage: {cpu: 100m, memory: 1Mi}}, {name: side, usage: {cpu: "1"}}]},
        {metadata: {name: b}, timestamp: "2026-01-02T03:04:05Z", window: 20s, containers: [
            {name: main, usage: {memory: 1Mi}}]},
        {metadata: {name: c}, timestamp: "2026-01-02T03:04:05Z", window: 20s, containers: []}]})");
    const auto all = *controllers::read_pod_metrics(list, "cpu", "");
    ASSERT_EQ(all.size(), 1u) << "who lacks a container's use is left out";
    EXPECT_EQ(all.at("a").value, 1100);
    EXPECT_EQ(all.at("a").window, seconds(20));
    EXPECT_EQ(controllers::read_pod_metrics(list, "cpu", "main")->at("a").value, 100);
    EXPECT_EQ(controllers::read_pod_metrics(list, "memory", "main")->size(), 2u);
    EXPECT_FALSE(controllers::read_pod_metrics(
        json("{items: [{containers: [{name: main, usage: {cpu: much}}]}]}"), "cpu", ""));

    const auto values = controllers::read_metric_values(
        json("{items: [{describedObject: {kind: Pod, name: a}, metricName: qps, value: 1500m}]}"));
    EXPECT_EQ(values->at("a").value, 1500);
    EXPECT_EQ(*controllers::read_external_values(json("{items: [{value: '3'}, {value: 500m}]}")),
              3500);
    EXPECT_EQ(controllers::read_external_values(json("{items: []}")).error().message,
              "no metrics returned from external metrics API");
    EXPECT_TRUE(controllers::read_pod_metrics(json("[1, 2]"), "cpu", "")->empty());
}

TEST(AutoscalerUsage, PodLevelRequestsIncludeTheOverheadAndNeedNoContainerRequests) {
    ScaledPods scaled = pods("r");
    auto pod = api::copy(*scaled.pods[0]);
    scaled.pods[0] = pod;
    auto* spec = pod->mutable_spec();
    (*spec->mutable_resources()->mutable_requests())["memory"].set_string("1Gi");
    (*spec->mutable_overhead())["cpu"].set_string("1");
    spec->add_containers()->set_name("without-requests");
    EXPECT_EQ(text(controllers::by_utilization(scaled, samples({1000}), "cpu", "", 50)), "1 50%");
    EXPECT_EQ(
        text(controllers::by_utilization(scaled, samples({1000}), "ephemeral-storage", "", 50)),
        "missing pod-level request for ephemeral-storage in Pod p0");
}

}  // namespace
