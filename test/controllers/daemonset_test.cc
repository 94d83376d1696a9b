// DaemonSets: what is decided, by tables, and their controller against the real API.

#include "controllers/workloads/daemonset.h"

#include <sstream>

#include "controllers/workloads/daemon_plan.h"
#include "controllers/workloads/revisions.h"
#include "test/controllers/fixture.h"
#include "test/controllers/live_cluster.h"
#include "test/controllers/plans.h"

namespace {

using api::apps::ControllerRevision;
using api::apps::DaemonSet;
using api::core::Node;
using api::core::Pod;
using controllers::DaemonView;
using controllers_test::kNow;
using controllers_test::parse;
using controllers_test::pod_of;

// Words "node:state", each a pod: old or new, then ready, broken, failed, succeeded or ending.
controllers::Pods pods_of(const std::string& text) {
    controllers::Pods out;
    std::istringstream words(text);
    for (std::string word; words >> word;) {
        const bool is_new = word.find("new") != word.npos;
        auto pod =
            pod_of(word, std::string(1, static_cast<char>('p' + out.size())), is_new ? "h2" : "h1");
        *pod->mutable_metadata()->mutable_creationtimestamp() =
            api::to_time(kNow + std::chrono::seconds(static_cast<int>(out.size())));
        pod->mutable_spec()->set_nodename(word.substr(0, word.find(':')));
        out.push_back(pod);
    }
    return out;
}

std::string words(const controllers::DaemonStep& step) {
    std::string out;
    for (const auto& node : step.create)
        out += "+" + node + " ";
    for (const auto& pod : step.remove)
        out += "-" + pod->metadata().name() + " ";
    for (const auto& pod : step.ended)
        out += "!" + pod->metadata().name() + " ";
    return out;
}

DaemonView view_of(const std::string& spec, const std::string& pods) {
    DaemonView view;
    view.set = parse<DaemonSet>("{metadata: {name: d}, spec: {" + spec + "}}");
    for (const char* node :
         {"{metadata: {name: a, labels: {disk: ssd}}}",
          "{metadata: {name: b, labels: {disk: ssd}}}",
          "{metadata: {name: c, labels: {disk: ssd}}}", "{metadata: {name: d}}",
          "{metadata: {name: full, labels: {disk: ssd}}, spec: {taints: [{key: k, effect: "
          "NoSchedule}]}}",
          "{metadata: {name: out, labels: {disk: ssd}}, spec: {taints: [{key: k, effect: "
          "NoExecute}]}}",
          "{metadata: {name: shy, labels: {disk: ssd}}, spec: {taints: [{key: "
          "node.kubernetes.io/unschedulable, effect: NoSchedule}]}}"})
        view.nodes.push_back(parse<Node>(node));
    view.pods = pods_of(pods);
    view.hash = "h2";
    view.now = kNow;
    return view;
}

TEST(DaemonPlan, HasAPodOnEachNodeThatItIsFor) {
    const std::string ssd = "template: {spec: {nodeSelector: {disk: ssd}}}";
    const std::string surge =
        ssd + ", updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}";
    struct Case {
        std::string spec;
        const char* pods;
        const char* step;
    };
    const Case cases[] = {
        {ssd, "", "+a +b +c +shy "},
        {"template: {spec: {}}", "a:new b:new", "+c +d +shy "},
        {"template: {spec: {nodeName: b}}", "", "+b "},
        {"template: {spec: {nodeSelector: {disk: ssd}, tolerations: [{operator: Exists}]}}", "",
         "+a +b +c +full +out +shy "},
        // Those that may not come may stay, but for NoExecute.
        {ssd, "a:new b:new c:new shy:new full:new out:new d:new gone:new", "-v -u "},
        {ssd, "a:new b:new-ending c:failed shy:succeeded", "!r !s "},
        {ssd, "a:new a:old a:new b:new c:new shy:new", "-q -r "},
        {surge, "a:new-ending b:new c:new shy:new", "+a "},
        {surge, "a:old-ready a:new b:new c:new shy:new", ""},
        {surge, "a:old-ready a:new-ready b:new c:new shy:new", "-p "},
        {surge, "a:old a:new b:new c:new shy:new", "-p "},
    };
    for (const auto& c : cases) {
        const auto view = view_of(c.spec, c.pods);
        EXPECT_EQ(words(place_daemons(view, daemon_nodes(view))), c.step) << c.spec << c.pods;
    }
}

TEST(DaemonPlan, ReplacesOldPodsAsFastAsItMay) {
    const auto rolling = [](const char* limits) {
        return "template: {spec: {nodeSelector: {disk: ssd}}}, updateStrategy: {rollingUpdate: {" +
               std::string(limits) + "}}";
    };
    struct Case {
        std::string spec;
        const char* pods;
        const char* step;
    };
    const Case cases[] = {
        {rolling(""), "a:old-ready b:old-ready c:old-ready shy:old-ready", "-p "},
        {rolling("maxUnavailable: 50%"), "a:old-ready b:old-ready c:old-ready shy:old-ready",
         "-p -q "},
        {rolling(""), "a:new-ready b:new c:old-ready shy:old-ready", ""},
        {rolling(""), "a:new-ready b:old c:old-ready shy:old", "-q -s "},
        {rolling(""), "a:new-ready b:new-ready c:new-ready shy:new-ready", ""},
        {rolling("maxSurge: 2, maxUnavailable: 0"),
         "a:old-ready b:old-ready c:old-ready shy:old-ready", "+a +b "},
        {rolling("maxSurge: 1, maxUnavailable: 0"),
         "a:old-ready a:new b:old c:old-ready shy:old-ready", "+b "},
        {"template: {spec: {}}, updateStrategy: {type: OnDelete}", "a:old-ready", ""},
    };
    for (const auto& c : cases) {
        const auto view = view_of(c.spec, c.pods);
        EXPECT_EQ(words(update_daemons(view, daemon_nodes(view))), c.step) << c.spec << c.pods;
    }
}

TEST(DaemonPlan, ItsPodsGoWhereTheyBelong) {
    const auto set = parse<DaemonSet>(
        "{metadata: {name: d}, spec: {template: {spec: {hostNetwork: true, tolerations: [{key: "
        "node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: "
        "5}]}}}}");
    const auto pod = controllers::daemon_pod(*set, "n7", "h");
    EXPECT_EQ(controllers::node_of(*pod), "n7");
    EXPECT_EQ(pod->spec().tolerations_size(), 7);
    EXPECT_FALSE(pod->spec().tolerations(0).has_tolerationseconds());
}

class DaemonSetTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> begin() {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_daemonset(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        run_pods(make_ready);
        for (const char* name : {"n1", "n2", "n3"})
            co_await create("{apiVersion: v1, kind: Node, metadata: {name: " + std::string(name) +
                            "}}");
        co_await create(
            "{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: d}, spec: {selector: "
            "{matchLabels: {app: d}}, template: {metadata: {labels: {app: d}}, spec: {containers: "
            "[{name: main, image: v1}]}}}}");
    }
    api::Ptr<DaemonSet> d() { return find<DaemonSet>("default/d"); }
    bool has(int nodes, const std::string& image) {
        const auto set = d();
        if (set == nullptr || set->status().numberavailable() != nodes ||
            set->status().updatednumberscheduled() != nodes)
            return false;
        int of_image = 0;
        for (const auto& pod : pods("d"))
            if (!api::is_deleting(*pod) && pod->spec().containers(0).image() == image) ++of_image;
        return of_image == nodes && pods("d").size() == static_cast<std::size_t>(nodes);
    }
    base::Awaitable<void> set_image(const char* image) {
        co_await change<DaemonSet>("default/d", [image](DaemonSet* set) {
            set->mutable_spec()
                ->mutable_template_()
                ->mutable_spec()
                ->mutable_containers(0)
                ->set_image(image);
        });
    }
};

using RefusedDaemonSetTest = test::Cluster;

TEST_F(RefusedDaemonSetTest, BacksOffAlsoWithMoreNodesThanOneRoundServes) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        for (int i = 0; i < 260; ++i)
            server_->put(node("n" + std::to_string(i)));
        std::vector<base::SteadyTime> tries;
        server_->reactor = [&](const test::Call& call) -> std::optional<base::Error> {
            if (call.verb != "create" || call.resource != "pods") return std::nullopt;
            tries.push_back(std::chrono::steady_clock::now());
            return base::unavailable("no pods today");
        };
        auto set = std::make_shared<DaemonSet>();
        *set->mutable_metadata() = deployment("d", 1)->metadata();
        *set->mutable_spec()->mutable_selector() = deployment("d", 1)->spec().selector();
        *set->mutable_spec()->mutable_template_() = pod_template("d");
        server_->put(set);
        co_await start(controllers::make_daemonset(loop_, client_, *informers_, *events_));
        auto pauses = [&] {
            return tries.size() > 2 && tries.back() - tries.end()[-2] > base::Millis(1000);
        };
        EXPECT_TRUE(co_await test::eventually(pauses));
        EXPECT_LT(tries.size(), 30U);
        co_await stop();
    });
}

TEST_F(RefusedDaemonSetTest, AFailedPodInBackOffDoesNotStallTheRollout) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        server_->put(node("bad"));
        server_->put(node("good"));
        const auto set = api::as<DaemonSet>(server_->put(parse<DaemonSet>(
            "{metadata: {name: d, namespace: default, annotations: "
            "{deprecated.daemonset.template.generation: '2'}}, spec: {selector: {matchLabels: "
            "{app: d}}, updateStrategy: {rollingUpdate: {maxUnavailable: 2}}, template: {metadata: "
            "{labels: {app: d}}, spec: {containers: [{name: main, image: v2}]}}}}")));
        auto failed = controllers::daemon_pod(*set, "bad", "new");
        failed->mutable_metadata()->set_name("failed");
        failed->mutable_status()->set_phase("Failed");
        server_->put(failed);
        auto outdated = controllers::daemon_pod(*set, "good", "old");
        outdated->mutable_metadata()->set_name("outdated");
        outdated->mutable_metadata()->mutable_labels()->erase("pod-template-generation");
        set_ready(*outdated);
        // So the failed pod is there in every sync.
        server_->reactor = [](const test::Call& call) -> std::optional<base::Error> {
            if (call.verb == "delete" && call.name == "failed") return base::unavailable("not now");
            return std::nullopt;
        };
        co_await start(controllers::make_daemonset(loop_, client_, *informers_, *events_));
        auto replaced = [this] { return server_->find<Pod>("default/outdated") == nullptr; };
        EXPECT_TRUE(co_await test::eventually(replaced));
        co_await stop();
    });
}

TEST_F(DaemonSetTest, ReplacesAPodThatNamesAnOldVersionOfItsOwner) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        EXPECT_TRUE(co_await test::eventually([this] { return has(3, "v1"); }));
        const std::string name = pods("d").front()->metadata().name();
        co_await change<api::core::Pod>("default/" + name, [](auto* p) {
            p->mutable_metadata()->mutable_ownerreferences(0)->set_apiversion("extensions/v1beta1");
        });
        (void)co_await base::sleep_for(base::Millis(200));
        api::DeleteOptions now;
        now.grace_period_seconds = 0;
        EXPECT_TRUE(co_await client_->remove<api::core::Pod>("default", name, std::move(now)));
        const auto replaced = [this, &name] {
            return find<api::core::Pod>("default/" + name) == nullptr && has(3, "v1");
        };
        // Before the controller would look again by itself.
        EXPECT_TRUE(co_await test::eventually(replaced, base::Millis(15'000)));
        co_await stop();
    });
}

TEST_F(DaemonSetTest, RunsOnAllNodesRollsAndGoesBack) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        EXPECT_TRUE(co_await test::eventually([this] { return has(3, "v1"); }));
        co_await set_image("v2");
        EXPECT_TRUE(co_await test::eventually([this] { return has(3, "v2"); }));
        EXPECT_EQ(all<ControllerRevision>().size(), 2u);
        co_await set_image("v1");
        EXPECT_TRUE(co_await test::eventually([this] { return has(3, "v1"); }));
        std::int64_t newest = 0;
        for (const auto& revision : all<ControllerRevision>())
            newest = std::max(newest, revision->revision());
        EXPECT_EQ(newest, 3) << "the first one is the newest again";
        EXPECT_EQ(all<ControllerRevision>().size(), 2u);
        EXPECT_EQ(api::annotation(*d(), "deprecated.daemonset.template.generation"), "3");
        co_await create("{apiVersion: v1, kind: Node, metadata: {name: n4}}");
        EXPECT_TRUE(co_await test::eventually([this] { return has(4, "v1"); }));
        co_await stop();
    });
}

}  // namespace
