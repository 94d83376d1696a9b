// A controller that is cut off between any two of its writes: the next one finishes what it began.

#include <fmt/format.h>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "controllers/daemonset.h"
#include "controllers/deployment.h"
#include "controllers/job.h"
#include "controllers/job_pods.h"
#include "controllers/replicaset.h"
#include "controllers/statefulset.h"
#include "controllers/volumes.h"
#include "test/controllers/live_cluster.h"
#include "test/support/forwarding_client.h"

namespace {

using api::batch::Job;

// A client whose owner dies after so many writes.
class MortalClient final : public test::ForwardingClient {
  public:
    MortalClient(std::shared_ptr<api::Client> real, int writes)
        : ForwardingClient(std::move(real)), left_(writes) {}
    bool dead() const { return left_ < 0; }

  private:
    std::optional<base::Error> refuse_write() override {
        if (left_ >= 0 && --left_ >= 0) return std::nullopt;
        return base::cancelled("its process is gone");
    }

    int left_;
};

class TakeoverTest : public test::LiveCluster {
  protected:
    using Make = std::function<std::unique_ptr<api::Controller>(
        base::Loop&, std::shared_ptr<api::Client>, api::Informers&, api::EventRecorder&)>;

    // Answers whether it came to `done`, or to its end before.
    base::Awaitable<bool> run_one(Make make, std::shared_ptr<api::Client> client,
                                  std::function<bool()> done) {
        api::Informers informers(loop_, client);
        const auto controller = make(loop_, client, informers, *events_);
        informers.start();
        (void)co_await informers.wait_synced();
        controller->start();
        const bool came = co_await test::eventually([&done] { return done(); });
        co_await controller->stop();
        co_await informers.stop();
        co_return came;
    }
    // One that dies after `writes`, then one that lives.
    base::Awaitable<void> run_both(Make make, int writes, std::function<bool()> done) {
        const auto mortal = std::make_shared<MortalClient>(client_, writes);
        const std::shared_ptr<api::Client> client = mortal;
        std::function<bool()> until = [&] { return mortal->dead() || done(); };
        EXPECT_TRUE(co_await run_one(make, client, std::move(until))) << writes;
        EXPECT_TRUE(co_await run_one(make, client_, done)) << writes << " writes before the end";
    }
};

TEST_F(TakeoverTest, AJobCountsEachPodOnce) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        informers_->of<Job>();
        co_await start({});
        run_pods([](api::core::Pod* pod) { make_ended(pod, 0); });
        for (int writes = 0; writes < 14; ++writes) {
            const std::string name = "j" + std::to_string(writes);
            co_await create("{apiVersion: batch/v1, kind: Job, metadata: {name: " + name +
                            "}, spec: {completions: 3, parallelism: 2, template: {spec: "
                            "{restartPolicy: Never, containers: [{name: main, image: a}]}}}}");
            std::function<bool()> done = [this, name] {
                const auto job = informers_->of<Job>().get_as<Job>("default/" + name);
                return job != nullptr && job->status().has_completiontime();
            };
            co_await run_both(controllers::make_job, writes, std::move(done));
            const auto job = find<Job>("default/" + name);
            EXPECT_EQ(job->status().succeeded(), 3) << writes;
            EXPECT_EQ(pods(name).size(), 3u) << writes;
            for (const auto& pod : pods(name))
                EXPECT_FALSE(api::has_finalizer(*pod, controllers::kJobTracking)) << writes;
        }
        co_await stop();
    });
}

TEST_F(TakeoverTest, SetsGetAllTheirPods) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        informers_->of<api::apps::StatefulSet>();
        informers_->of<api::apps::DaemonSet>();
        co_await start({});
        run_pods(make_ready);
        for (const char* node : {"n1", "n2", "n3"})
            co_await create("{apiVersion: v1, kind: Node, metadata: {name: " + std::string(node) +
                            "}}");
        const auto set = [](const std::string& kind, const std::string& name,
                            const std::string& more) {
            return "{apiVersion: apps/v1, kind: " + kind + ", metadata: {name: " + name +
                   "}, spec: {selector: {matchLabels: {app: " + name +
                   "}}, template: {metadata: {labels: {app: " + name +
                   "}}, spec: {containers: [{name: main, image: a}]}}" + more + "}}";
        };
        for (int writes = 0; writes < 9; ++writes) {
            const std::string name = "s" + std::to_string(writes);
            std::string yaml = set("StatefulSet", name,
                                   ", replicas: 3, volumeClaimTemplates: [{metadata: {name: data}, "
                                   "spec: {accessModes: [ReadWriteOnce], resources: {requests: "
                                   "{storage: 1Gi}}}}]");
            co_await create(std::move(yaml));
            std::function<bool()> ready = [this, name] {
                const auto s =
                    informers_->of<api::apps::StatefulSet>().get_as<api::apps::StatefulSet>(
                        "default/" + name);
                return s != nullptr && s->status().availablereplicas() == 3;
            };
            co_await run_both(controllers::make_statefulset, writes, std::move(ready));
            EXPECT_EQ(pods(name).size(), 3u) << writes;

            const std::string daemon = "d" + std::to_string(writes);
            yaml = set("DaemonSet", daemon, "");
            co_await create(std::move(yaml));
            std::function<bool()> everywhere = [this, daemon] {
                const auto d = informers_->of<api::apps::DaemonSet>().get_as<api::apps::DaemonSet>(
                    "default/" + daemon);
                return d != nullptr && d->status().numberavailable() == 3;
            };
            co_await run_both(controllers::make_daemonset, writes, std::move(everywhere));
            EXPECT_EQ(pods(daemon).size(), 3u) << writes;
        }
        co_await stop();
    });
}

TEST_F(TakeoverTest, ADeploymentGetsOneSetAndThatItsPods) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        informers_->of<api::apps::Deployment>();
        informers_->of<api::apps::ReplicaSet>();
        co_await start({});
        run_pods(make_ready);
        for (int writes = 0; writes < 6; ++writes) {
            std::string yaml = fmt::format(
                "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: d{0}}}, spec: "
                "{{replicas: 3, selector: {{matchLabels: {{app: d{0}}}}}, template: {{metadata: "
                "{{labels: {{app: d{0}}}}}, spec: {{containers: [{{name: main, image: a}}]}}}}}}}}",
                writes);
            co_await create(std::move(yaml));
            const auto are_ready = [writes](const auto& owners) {
                return std::ranges::count(owners, 3, [](const auto& o) {
                           return o->status().availablereplicas();
                       }) == writes + 1;
            };
            std::function<bool()> made = [&] {
                return std::ssize(all<api::apps::ReplicaSet>()) == writes + 1;
            };
            std::function<bool()> filled = [&] { return are_ready(all<api::apps::ReplicaSet>()); };
            std::function<bool()> told = [&] { return are_ready(all<api::apps::Deployment>()); };
            co_await run_both(controllers::make_deployment, writes, made);
            co_await run_both(controllers::make_replicaset, writes, filled);
            co_await run_both(controllers::make_deployment, writes, told);
            EXPECT_TRUE(made()) << writes;
            EXPECT_EQ(std::ssize(pods()), 3 * (writes + 1));
        }
        co_await stop();
    });
}

TEST_F(TakeoverTest, AClaimGetsOneVolume) {
    using Claim = api::core::PersistentVolumeClaim;
    using Volume = api::core::PersistentVolume;
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        informers_->of<Claim>();
        informers_->of<Volume>();
        co_await start({});
        for (int writes = 0; writes < 8; ++writes) {
            for (int i = 0; i < 2; ++i)
                co_await create(
                    "{apiVersion: v1, kind: PersistentVolume, metadata: {generateName: v}, spec: "
                    "{accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: "
                    "/a}}}");
            co_await create(
                "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {generateName: c}, spec: "
                "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}");
            std::function<bool()> bound = [this, writes] {
                const auto is_bound = [](const auto& one) {
                    return one->status().phase() == "Bound";
                };
                return std::ranges::count_if(all<Claim>(), is_bound) == writes + 1 &&
                       std::ranges::count_if(all<Volume>(), is_bound) == writes + 1;
            };
            co_await run_both(controllers::make_volume_binder, writes, std::move(bound));
        }
        co_await stop();
    });
}

}  // namespace
