// The controllers of Jobs against the real API.

#include "controllers/workloads/job.h"

#include "controllers/workloads/job_pods.h"
#include "test/controllers/fixture.h"
#include "test/controllers/live_cluster.h"

namespace {

using api::batch::Job;
using api::core::Pod;
using controllers::kJobTracking;

class JobTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> begin() {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_job(loop_, client_, *informers_, *events_));
        all.push_back(controllers::make_job_orphans(loop_, client_, *informers_));
        all.push_back(controllers::make_ttl_after_finished(loop_, client_, *informers_));
        co_await start(std::move(all));
    }
    static std::string job(const std::string& spec) {
        return "{apiVersion: batch/v1, kind: Job, metadata: {name: j}, spec: {" + spec +
               ", template: {spec: {restartPolicy: Never, containers: [{name: main, image: a}]}}}}";
    }
    api::Ptr<Job> j() { return find<Job>("default/j"); }
    // "Complete", "Failed", or "" while it goes on.
    std::string end() {
        if (j() != nullptr)
            for (const auto& c : j()->status().conditions())
                if ((c.type() == "Complete" || c.type() == "Failed") && c.status() == "True")
                    return c.type();
        return {};
    }
    std::size_t held() {
        std::size_t out = 0;
        for (const auto& pod : pods())
            out += api::has_finalizer(*pod, kJobTracking) ? 1 : 0;
        return out;
    }
    bool has_condition(const std::string& type, const std::string& reason) {
        if (j() == nullptr) return false;
        for (const auto& c : j()->status().conditions())
            if (c.type() == type) return c.reason() == reason;
        return false;
    }
};

TEST_F(JobTest, RunsPodsUntilEnoughHaveSucceeded) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_pods([](Pod* pod) { make_ended(pod, 0); });
        co_await create(job("completions: 7, parallelism: 3"));
        EXPECT_TRUE(co_await test::eventually([this] { return end() == "Complete"; }));
        const auto& status = j()->status();
        EXPECT_EQ(status.succeeded(), 7);
        EXPECT_EQ(status.active() + status.ready() + status.terminating(), 0);
        EXPECT_TRUE(status.has_completiontime());
        EXPECT_EQ(pods("j").size(), 7u) << "not one too many";
        EXPECT_TRUE(co_await test::eventually([this] { return held() == 0; }));
        auto told = [this] {
            const auto events = events_of("j");
            return std::count(events.begin(), events.end(), "Completed: Job completed") == 1;
        };
        EXPECT_TRUE(co_await test::eventually(told));
        co_await stop();
    });
}

TEST_F(JobTest, FailsWithItsLimitAndEndsWhatStillRuns) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        int seen = 0;
        run_pods([&seen](Pod* pod) { ++seen == 3 ? make_ended(pod, 1) : make_ready(pod); });
        co_await create(job("backoffLimit: 0, completions: 3, parallelism: 3"));
        EXPECT_TRUE(co_await test::eventually([this] { return end() == "Failed"; }));
        EXPECT_TRUE(has_condition("Failed", "BackoffLimitExceeded"));
        EXPECT_EQ(j()->status().failed(), 3);
        EXPECT_TRUE(co_await test::eventually([this] { return held() == 0; }));
        co_await stop();
    });
}

TEST_F(JobTest, AnIndexFailsAloneWhereItHasItsOwnLimit) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_pods([](Pod* pod) {
            make_ended(pod, api::label(*pod, controllers::kCompletionIndex) == "1" ? 3 : 0);
        });
        co_await create(
            job("completionMode: Indexed, backoffLimitPerIndex: 0, completions: 4, "
                "parallelism: 2"));
        EXPECT_TRUE(co_await test::eventually([this] { return end() == "Failed"; }));
        EXPECT_TRUE(has_condition("Failed", "FailedIndexes"));
        EXPECT_EQ(j()->status().completedindexes(), "0,2,3");
        EXPECT_EQ(j()->status().failedindexes(), "1");
        co_await stop();
    });
}

TEST_F(JobTest, SuspendedItHasNoPodsAndResumedItBeginsAnew) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_pods(make_ready);
        co_await create(job("parallelism: 2, completions: 2"));
        EXPECT_TRUE(
            co_await test::eventually([this] { return j() && j()->status().ready() == 2; }));
        co_await change<Job>("default/j", [](Job* job) { job->mutable_spec()->set_suspend(true); });
        EXPECT_TRUE(co_await test::eventually([this] { return pods("j").empty(); }));
        EXPECT_TRUE(co_await test::eventually(
            [this] { return has_condition("Suspended", "JobSuspended"); }));
        EXPECT_FALSE(j()->status().has_starttime());
        run_pods([](Pod* pod) { make_ended(pod, 0); });
        co_await change<Job>("default/j",
                             [](Job* job) { job->mutable_spec()->set_suspend(false); });
        EXPECT_TRUE(co_await test::eventually([this] { return end() == "Complete"; }));
        EXPECT_EQ(j()->status().failed(), 0) << "what was suspended has not failed";
        co_await stop();
    });
}

TEST_F(JobTest, AdoptsWhatMatchesAndReleasesWhatDoesNot) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_pods(make_ready);
        co_await create(job("parallelism: 2, completions: 2"));
        EXPECT_TRUE(co_await test::eventually([this] { return pods("j").size() == 2; }));
        const std::string key = api::key_of(*pods("j")[0]);
        co_await change<Pod>(key,
                             [](Pod* pod) { pod->mutable_metadata()->clear_ownerreferences(); });
        EXPECT_TRUE(co_await test::eventually(
            [this, &key] { return api::controller_of(*find<Pod>(key)) != nullptr; }));
        co_await change<Pod>(key, [](Pod* pod) { pod->mutable_metadata()->clear_labels(); });
        auto released = [this, &key] {
            const auto pod = find<Pod>(key);
            return api::controller_of(*pod) == nullptr && !api::has_finalizer(*pod, kJobTracking);
        };
        EXPECT_TRUE(co_await test::eventually(released));
        EXPECT_TRUE(co_await test::eventually([this] { return pods("j").size() == 2; }));
        co_await stop();
    });
}

TEST_F(JobTest, PodsOfADeletedJobAreLetGo) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_pods(make_ready);
        co_await create(job("parallelism: 3, completions: 3"));
        EXPECT_TRUE(co_await test::eventually([this] { return held() == 3; }));
        api::DeleteOptions background;
        background.propagation_policy = "Background";
        EXPECT_TRUE(co_await client_->remove<Job>("default", "j", background));
        EXPECT_TRUE(co_await test::eventually([this] { return held() == 0; }));
        EXPECT_EQ(pods().size(), 3u);
        co_await stop();
    });
}

TEST_F(JobTest, LeavesJobsOfOtherControllersAlone) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await create(job("managedBy: example.com/queue"));
        (void)co_await base::sleep_for(base::Millis(100));
        EXPECT_TRUE(pods().empty());
        EXPECT_FALSE(j()->status().has_starttime());
        co_await stop();
    });
}

TEST_F(JobTest, GoesWhenItsTimeIsOver) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        run_pods([](Pod* pod) { make_ended(pod, 0); });
        co_await create(job("ttlSecondsAfterFinished: 1"));
        EXPECT_TRUE(co_await test::eventually([this] { return end() == "Complete"; }));
        EXPECT_FALSE(api::is_deleting(*j()));
        EXPECT_TRUE(
            co_await test::eventually([this] { return j() == nullptr || api::is_deleting(*j()); }));
        co_await stop();
    });
}

using JobWithSlowCache = test::Cluster;

TEST_F(JobWithSlowCache, CountsAPodOnceWhenTheCacheCatchesUpWhileOthersAreMade) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        const auto status = [this] { return server_->find<Job>("default/j")->status(); };
        const auto put_job = [this](std::shared_ptr<Job> job, int parallelism) {
            job->mutable_spec()->set_parallelism(parallelism);
            server_->put(job);
        };
        auto job = std::make_shared<Job>();
        job->mutable_metadata()->set_name("j");
        job->mutable_metadata()->set_namespace_("default");
        job->mutable_spec()->set_completions(100);
        job->mutable_spec()->set_manualselector(true);
        (*job->mutable_spec()->mutable_selector()->mutable_matchlabels())["app"] = "j";
        *job->mutable_spec()->mutable_template_() = pod_template("j");
        job->mutable_spec()->mutable_template_()->mutable_spec()->set_restartpolicy("Never");
        put_job(job, 1);
        co_await start(controllers::make_job(loop_, client_, *informers_, *events_));
        EXPECT_TRUE(co_await test::eventually([&] { return status().active() == 1; }));

        // The cache stands still from when a pod is let go until another one is made.
        server_->reactor = [this](const auto& call) {
            if (call.resource == "pods")
                server_->hold(call.verb == "patch" ? &api::resource_of<Pod>() : nullptr);
            return std::optional<base::Error>();
        };
        std::shared_ptr<Pod> first = api::copy(*server_->all<Pod>().at(0));
        first->mutable_status()->set_phase("Succeeded");
        server_->put(first);
        EXPECT_TRUE(co_await test::eventually([&] { return status().succeeded() == 1; }));
        put_job(api::copy(*server_->find<Job>("default/j")), 40);
        EXPECT_TRUE(co_await test::eventually([&] { return status().active() == 40; }));
        EXPECT_EQ(status().succeeded() + status().uncountedterminatedpods().succeeded_size(), 1);
        co_await stop();
    });
}

class JobCleanupTest : public test::Cluster {};

TEST_F(JobCleanupTest, AJobWithoutAFinishTimeDoesNotExpire) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        for (const std::string name : {"a-no-time", "b-expired"}) {
            auto job = std::make_shared<Job>();
            job->mutable_metadata()->set_namespace_("default");
            job->mutable_metadata()->set_name(name);
            job->mutable_spec()->set_ttlsecondsafterfinished(60);
            auto* condition = job->mutable_status()->add_conditions();
            condition->set_type("Complete");
            condition->set_status("True");
            if (name == "b-expired") condition->mutable_lasttransitiontime()->set_seconds(1000);
            server_->put(job);
        }
        co_await start(controllers::make_ttl_after_finished(loop_, client_, *informers_));
        const auto deleted = [this] { return server_->count("delete", "jobs") > 0; };
        EXPECT_TRUE(co_await test::eventually(deleted));
        EXPECT_EQ(server_->count("get", "jobs"), 1);
        co_await stop();
        EXPECT_FALSE(api::is_deleting(*server_->find<Job>("default/a-no-time")));
    });
}

TEST_F(JobCleanupTest, APodOfAJobKindInAnotherGroupKeepsItsFinalizer) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        for (const std::string group : {"a.example.com", "batch"}) {
            auto pod = test::pod(group);
            pod->mutable_metadata()->add_finalizers(kJobTracking);
            auto* owner = pod->mutable_metadata()->add_ownerreferences();
            owner->set_apiversion(group + "/v1");
            owner->set_kind("Job");
            owner->set_name("j");
            owner->set_uid("1");
            owner->set_controller(true);
            server_->put(pod);
        }
        co_await start(controllers::make_job_orphans(loop_, client_, *informers_));
        const auto released = [this] {
            return !api::has_finalizer(*server_->find<Pod>("default/batch"), kJobTracking);
        };
        EXPECT_TRUE(co_await test::eventually(released));
        EXPECT_EQ(server_->count("get", "jobs"), 1);
        co_await stop();
    });
}

}  // namespace
