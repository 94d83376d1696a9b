// The cluster's incrementally maintained tables must equal a recount from the complete objects
// after every step of a seeded random history. COXSWAIN_SEED=N replays one history.

#include <gtest/gtest.h>

#include <cstdlib>

#include "api/node_affinity.h"
#include "scheduler/plugins/claims.h"
#include "scheduler/plugins/plugins.h"
#include "scheduler/trim.h"
#include "test/scheduler/objects.h"
#include "test/scheduler/random_cluster.h"

namespace {

using scheduler::PodShape;
using scheduler::Trimmer;

class History {
  public:
    explicit History(std::uint64_t seed) : generator_(seed) {
        for (int i = 0; i < 5; ++i)
            templates_.push_back(generator_.pod("template"));
    }

    void step() {
        const std::string node = "n" + std::to_string(random().below(6));
        auto pod = api::copy(*templates_[random().below(templates_.size())]);
        pod->mutable_metadata()->set_name("p" + std::to_string(random().below(8)));
        const std::string key = api::key_of(*pod);
        const auto action = random().below(10);
        if (action < 2) {
            nodes_[node] = generator_.node(node);
            const auto trimmed = trimmer_.trim(nodes_[node]);
            cluster_.set_node(api::as<api::core::Node>(trimmed), Trimmer::images_of(trimmed));
        } else if (action == 2) {
            nodes_.erase(node);
            cluster_.remove_node(node);
        } else if (action == 3) {
            pods_.erase(key);
            cluster_.remove_pod(key);
        } else if (action == 4) {
            nominations_[key] = random().chance(1, 3) ? "" : node;
            cluster_.nominate(read(pod), nominations_[key]);
        } else {
            // Often an update in place, with other labels or requests.
            const bool stays = pods_.contains(key) && random().chance(2, 3);
            pod->mutable_spec()->set_nodename(stays ? pods_[key]->spec().nodename() : node);
            if (random().chance(1, 8)) pod->mutable_metadata()->mutable_deletiontimestamp();
            pods_[key] = pod;
            cluster_.set_pod(read(pod));
        }
    }

    void verify() {
        for (const auto& probe : templates_) {
            // Unasked queries must stay correct too, and new ones start from any state.
            if (random().chance(1, 2)) continue;
            verify_counts(*probe);
            verify_terms(PodShape(*probe));
            const scheduler::PodInfo info(probe);
            const scheduler::RequiredNodeAffinity affinity(info, cluster_);
            for (const auto& [name, node] : nodes_)
                EXPECT_EQ(affinity.matches(*cluster_.node(name)),
                          api::wants_node(probe->spec(), *node));
        }
        for (const auto& [name, node] : nodes_)
            verify_node(*cluster_.node(name));
        for (const char* image : {"r/a:1", "r/b:1"})
            verify_image(image);
    }

  private:
    using ByNode = std::map<std::string, std::int64_t>;

    base::Random& random() { return generator_.random(); }
    scheduler::PodInfoPtr read(const api::ObjectPtr& pod) {
        return Trimmer::info_of(trimmer_.trim(pod));
    }

    void verify_counts(const api::core::Pod& probe) {
        const auto selector = api::LabelSelector::from_set(probe.metadata().labels());
        for (const auto& scope : {probe.metadata().namespace_(), std::string()}) {
            ByNode expected;
            for (const auto& [key, pod] : pods_)
                if ((scope.empty() || scope == pod->metadata().namespace_()) &&
                    !api::is_deleting(*pod) && selector.matches(pod->metadata().labels()))
                    ++expected[pod->spec().nodename()];
            const auto matches = [selector](const PodShape& pod) {
                return !pod.deleting && selector.matches(pod.labels);
            };
            const auto counts = cluster_.count({selector.to_string(), scope, matches});
            ByNode actual;
            for (const auto slot : counts->occupied())
                actual[cluster_.node_at(slot).name()] += counts->at(slot);
            EXPECT_EQ(actual, expected);
        }
    }

    void verify_terms(const PodShape& probe) {
        const api::Labels no_labels;
        ByNode expected;
        for (const auto& [key, pod] : pods_) {
            const PodShape shape(*pod);
            for (const auto* terms : {&shape.affinity, &shape.anti_affinity, &shape.preferred})
                for (const auto& term : *terms)
                    if (term.matches(probe, no_labels)) ++expected[pod->spec().nodename()];
        }
        ByNode actual;
        const auto& terms = cluster_.terms();
        for (const auto* groups : {&terms.affinity, &terms.anti_affinity, &terms.preferred})
            for (const auto* group : groups->matching(probe, no_labels))
                for (const auto& [slot, pods] : group->pods)
                    actual[cluster_.node_at(slot).name()] += pods;
        EXPECT_EQ(actual, expected);
    }

    void verify_node(const scheduler::NodeInfo& node) {
        scheduler::Resources requested;
        std::size_t pods = 0;
        for (const auto& [key, pod] : pods_) {
            if (pod->spec().nodename() != node.name()) continue;
            requested.add(scheduler::requests_of(*pod));
            ++pods;
        }
        EXPECT_TRUE(node.requested() == requested);
        EXPECT_EQ(node.pods().size(), pods);
        const auto nominated = std::ranges::count_if(
            nominations_, [&](const auto& entry) { return entry.second == node.name(); });
        EXPECT_EQ(node.nominated() == nullptr ? 0 : std::ssize(*node.nominated()), nominated);
    }

    void verify_image(const std::string& name) {
        ByNode expected;
        for (const auto& [node_name, node] : nodes_)
            for (const auto& image : node->status().images())
                if (image.names(0) == name) expected[node_name] = image.sizebytes();
        ByNode actual;
        if (const auto* sizes = cluster_.images().find(name))
            for (const auto& [slot, bytes] : *sizes)
                actual[cluster_.node_at(slot).name()] = bytes;
        EXPECT_EQ(actual, expected);
    }

    test::RandomCluster generator_;
    std::vector<scheduler::PodPtr> templates_;
    std::map<std::string, scheduler::NodePtr> nodes_;
    std::map<std::string, scheduler::PodPtr> pods_;
    std::map<std::string, std::string> nominations_;
    Trimmer trimmer_;
    scheduler::Cluster cluster_;
};

void run_history(std::uint64_t seed) {
    SCOPED_TRACE("COXSWAIN_SEED=" + std::to_string(seed));
    History history(seed);
    for (int i = 0; i < 100 && !::testing::Test::HasFailure(); ++i) {
        history.step();
        history.verify();
    }
}

TEST(Recount, EqualsTheIncrementalTables) {
    if (const char* seed = std::getenv("COXSWAIN_SEED")) return run_history(std::stoull(seed));
    for (std::uint64_t seed = 1; seed <= 8 && !HasFailure(); ++seed)
        run_history(seed);
}

std::shared_ptr<api::core::Pod> assigned_replica(const std::string& name, const char* cpu = "1") {
    auto pod = test::pod(name, cpu);
    pod->mutable_spec()->set_nodename("n");
    (*pod->mutable_metadata()->mutable_labels())["app"] = "web";
    return pod;
}

TEST(Trimmer, ReleasesAssignedPodsAndSharesTheShapeOfReplicas) {
    Trimmer trimmer;
    auto pod = assigned_replica("a");
    pod->mutable_spec()->add_volumes()->mutable_volumesource()->mutable_configmap();
    pod->mutable_spec()->add_volumes()->mutable_volumesource()->mutable_awselasticblockstore();
    const std::weak_ptr<api::core::Pod> complete = pod;
    auto a = Trimmer::info_of(trimmer.trim(std::move(pod)));
    EXPECT_TRUE(complete.expired());
    EXPECT_EQ(a->uid(), "uid of a");
    EXPECT_EQ(a->pod->spec().volumes_size(), 1);
    EXPECT_EQ(a->shape->requests.milli_cpu, 1000);
    EXPECT_EQ(Trimmer::info_of(trimmer.trim(assigned_replica("b")))->shape, a->shape);
    EXPECT_NE(Trimmer::info_of(trimmer.trim(assigned_replica("c", "2")))->shape, a->shape);

    const std::weak_ptr<const PodShape> shape = a->shape;
    a.reset();
    EXPECT_TRUE(shape.expired());
}

TEST(Trimmer, KeepsPendingPodsAndWhatExtendersNeed) {
    const api::ObjectPtr pending = test::pod("pending");
    const api::ObjectPtr assigned = assigned_replica("assigned");
    const api::ObjectPtr node = test::node("n");
    EXPECT_EQ(Trimmer().trim(pending), pending);
    EXPECT_NE(Trimmer().trim(node), node);
    Trimmer for_extenders({.keep_pods = true, .keep_nodes = true});
    EXPECT_EQ(for_extenders.trim(assigned), assigned);
    EXPECT_EQ(for_extenders.trim(node), node);
}

TEST(VolumeBinding, AReservedVolumeWakesOnlyThePodsOfItsClaim) {
    scheduler::Cluster cluster;
    auto claim = std::make_shared<scheduler::Claim>();
    claim->mutable_metadata()->set_namespace_("default");
    claim->mutable_metadata()->set_name("mine");
    cluster.set_object(claim);
    auto pod = test::pod("waiting", "1");
    auto* source = pod->mutable_spec()->add_volumes()->mutable_volumesource();
    source->mutable_persistentvolumeclaim()->set_claimname("mine");
    auto volume = std::make_shared<scheduler::Volume>();
    volume->mutable_metadata()->set_name("v");
    const auto plugin = scheduler::make_volume_binding("").value();
    const scheduler::Change change{.kind = scheduler::Change::kVolume, .object = volume};
    const auto wakes = [&] { return plugin->may_help(change, *test::info(pod), cluster); };
    EXPECT_TRUE(wakes());
    auto* ref = volume->mutable_spec()->mutable_claimref();
    ref->set_namespace_("default");
    ref->set_name("mine");
    EXPECT_TRUE(wakes());
    ref->set_name("other");
    EXPECT_FALSE(wakes());
    claim->mutable_spec()->set_volumename("v");
    EXPECT_TRUE(wakes());
}

TEST(NodeResourcesFit, RoomThatIsReservedWakesOnlyItsPod) {
    scheduler::Cluster cluster;
    cluster.set_node(test::node("n", "1"));
    const auto nominated = test::info(test::pod("nominated", "1"));
    const auto other = test::info(test::pod("other", "1"));
    const auto plugin = scheduler::make_node_resources_fit("").value();
    scheduler::Change change;
    change.kind = scheduler::Change::kPodRemoved;
    change.node = cluster.node("n");
    cluster.nominate(nominated, "n");
    EXPECT_TRUE(plugin->may_help(change, *nominated, cluster));
    EXPECT_FALSE(plugin->may_help(change, *other, cluster));
    cluster.nominate(nominated, "");
    EXPECT_TRUE(plugin->may_help(change, *other, cluster));
}

}  // namespace
