#include "simulate/hollow/hollow_pods.h"

#include <gtest/gtest.h>

#include "api/util.h"

namespace {

using api::core::Pod;
const tools::WallTime kNow = api::from_time([] {
    api::meta::Time t;
    t.set_seconds(1'800'000'000);
    return t;
}());

Pod pod(const char* restart_policy = "Always") {
    Pod out;
    out.mutable_metadata()->set_name("x");
    out.mutable_metadata()->set_generation(1);
    out.mutable_spec()->set_restartpolicy(restart_policy);
    auto* main = out.mutable_spec()->add_containers();
    main->set_name("main");
    main->set_image("a");
    return out;
}

void run(Pod* p, std::chrono::seconds after = {}) {
    tools::set_running(p, "10.0.0.1", "172.16.0.1", kNow + after);
}

std::string condition(const Pod& p, const std::string& type) {
    for (const auto& c : p.status().conditions())
        if (c.type() == type) return c.status() + " " + c.reason();
    return "";
}

TEST(HollowPods, TellWhatBecameOfTheirSpec) {
    Pod p = pod();
    run(&p);
    EXPECT_TRUE(tools::is_reported(p));
    const Pod before = p;
    run(&p, std::chrono::seconds(5));
    EXPECT_TRUE(api::same(before, p)) << "nothing changed";

    p.mutable_metadata()->set_generation(2);
    p.mutable_spec()->mutable_containers(0)->set_image("b");
    p.mutable_spec()->add_ephemeralcontainers()->mutable_ephemeralcontainercommon()->set_name("d");
    EXPECT_FALSE(tools::is_reported(p));
    run(&p, std::chrono::seconds(5));
    EXPECT_TRUE(tools::is_reported(p));
    const auto& s = p.status().containerstatuses(0);
    EXPECT_EQ(s.image(), "b");
    EXPECT_EQ(s.restartcount(), 1);
    EXPECT_TRUE(s.laststate().has_terminated());
    EXPECT_EQ(api::from_time(s.state().running().startedat()), kNow + std::chrono::seconds(5));
    ASSERT_EQ(p.status().ephemeralcontainerstatuses_size(), 1);
    EXPECT_TRUE(p.status().ephemeralcontainerstatuses(0).state().has_running());
    EXPECT_EQ(p.status().conditions(0).observedgeneration(), 2);
}

TEST(HollowPods, BeginAgainAfterAnInitContainerFailed) {
    Pod p = pod();
    for (const char* name : {"first", "second"})
        p.mutable_spec()->add_initcontainers()->set_name(name);
    EXPECT_EQ(tools::init_exit_code(p), 0);
    (*p.mutable_metadata()->mutable_annotations())[tools::kInitExitCode] = "3";
    EXPECT_EQ(tools::init_exit_code(p), 3);
    for (int restarts = 0; restarts < 3; ++restarts) {
        tools::set_init_failed(&p, "172.16.0.1", kNow + std::chrono::seconds(restarts));
        EXPECT_EQ(p.status().phase(), "Pending");
        const auto& s = p.status().initcontainerstatuses(0);
        EXPECT_EQ(s.restartcount(), restarts);
        EXPECT_EQ(s.laststate().terminated().exitcode(), 3);
        EXPECT_EQ(tools::init_failed_at(p), kNow + std::chrono::seconds(restarts));
    }
    EXPECT_EQ(p.status().containerstatuses(0).state().waiting().reason(), "PodInitializing");
    EXPECT_EQ(condition(p, "Initialized"), "False ContainersNotInitialized");
    run(&p);
    EXPECT_TRUE(p.status().initcontainerstatuses(1).state().has_terminated());
    EXPECT_TRUE(p.status().containerstatuses(0).state().has_running());
    EXPECT_EQ(condition(p, "Initialized"), "True ");
}

TEST(HollowPods, FailWithTheirInitContainerWhenNothingIsRestarted) {
    Pod p = pod("Never");
    p.mutable_spec()->add_initcontainers()->set_name("first");
    (*p.mutable_metadata()->mutable_annotations())[tools::kInitExitCode] = "1";
    tools::set_init_failed(&p, "172.16.0.1", kNow);
    EXPECT_EQ(p.status().phase(), "Failed");
    EXPECT_EQ(p.status().initcontainerstatuses(0).state().terminated().exitcode(), 1);
    EXPECT_TRUE(p.status().containerstatuses(0).state().has_waiting());
}

TEST(HollowPods, EndWithTheirDeadline) {
    Pod p = pod();
    run(&p);
    EXPECT_FALSE(tools::deadline_of(p).has_value());
    p.mutable_spec()->set_activedeadlineseconds(7);
    EXPECT_EQ(tools::deadline_of(p), kNow + std::chrono::seconds(7));
    tools::set_past_deadline(&p, kNow + std::chrono::seconds(7));
    EXPECT_EQ(p.status().phase() + p.status().reason(), "FailedDeadlineExceeded");
    EXPECT_EQ(condition(p, "Ready"), "False PodFailed");
}

}  // namespace
