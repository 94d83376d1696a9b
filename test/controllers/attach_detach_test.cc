// Which volumes are attached where: what is decided, and the whole on the real API, where the test
// is the driver's attacher and the kubelet.

#include <fmt/ranges.h>

#include "controllers/storage/attachments.h"
#include "controllers/storage/volumes.h"
#include "test/controllers/live_cluster.h"
#include "test/controllers/plans.h"

namespace {

using api::core::Node;
using api::core::PersistentVolume;
using api::core::PersistentVolumeClaim;
using api::core::Pod;
using controllers::Attachment;
using controllers_test::parse;

const char* kVolume =
    "{metadata: {name: v}, spec: {capacity: {storage: 1Gi}, accessModes: "
    "[ReadWriteOnce], csi: {driver: d.example.com, volumeHandle: h}}}";

TEST(Attachments, AreCalledAsAttachersAndKubeletsLookForThem) {
    const auto volume = controllers::attachable_of(*parse<PersistentVolume>(kVolume));
    EXPECT_EQ(controllers::attachment_of(*volume, "n1")->metadata().name(),
              "csi-bf00c1a8390d248b3d2cf999edcf90407ea15c756d80e7f004a227d25e1a3492");
    EXPECT_EQ(volume->unique_name, "kubernetes.io/csi/d.example.com^h");
    EXPECT_FALSE(volume->is_shared);
}

TEST(Attachments, LeaveWhenNothingIsMounted) {
    const auto leave = [](const char* node, int minutes) -> std::string {
        const auto n = *node == '\0' ? nullptr : parse<Node>(node);
        constexpr const char* kNames[] = {"now", "by force", "when it says so", "later"};
        return kNames[static_cast<int>(controllers::when_to_detach(n.get(), "kubernetes.io/csi/d^h",
                                                                   std::chrono::minutes(minutes)))];
    };
    const std::string used =
        "{status: {volumesInUse: ['kubernetes.io/csi/d^h'], conditions: [{type: Ready, status: ";
    EXPECT_EQ(leave("{status: {conditions: [{type: Ready, status: 'True'}]}}", 0), "now");
    EXPECT_EQ(leave((used + "'True'}]}}").c_str(), 99), "when it says so");
    EXPECT_EQ(leave((used + "Unknown}]}}").c_str(), 5), "later");
    EXPECT_EQ(leave((used + "Unknown}]}}").c_str(), 6), "by force");
    EXPECT_EQ(
        leave("{spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}, "
              "status: {volumesInUse: ['kubernetes.io/csi/d^h']}}",
              0),
        "by force");
    EXPECT_EQ(leave("", 5), "later");
    EXPECT_EQ(leave("", 6), "by force");
}

TEST(Attachments, SayWhoHasTheVolume) {
    const auto pod = [](const char* ns, const char* name) {
        return parse<Pod>(std::string("{metadata: {namespace: ") + ns + ", name: " + name + "}}");
    };
    const auto text = [](const std::vector<controllers::PodPtr>& others) {
        return controllers::multi_attach_error("v", "a", others);
    };
    EXPECT_EQ(text({}),
              "Waiting for detach for volume \"v\" Volume is already exclusively attached "
              "to one node, waiting on detach before it can be attached to another node");
    EXPECT_EQ(text({pod("a", "x"), pod("a", "u"), pod("b", "z")}),
              "Waiting for detach for volume \"v\" Volume is already used by pod(s) x, u and 1 "
              "pod(s) in different namespaces");
    EXPECT_EQ(text({pod("b", "z")}),
              "Waiting for detach for volume \"v\" Volume is already used by "
              "1 pod(s) in different namespaces");
}

class AttachDetachTest : public test::LiveCluster {
  protected:
    base::Awaitable<void> begin(
        const char* source = "csi: {driver: d.example.com, volumeHandle: h}") {
        std::vector<std::unique_ptr<api::Controller>> all;
        all.push_back(controllers::make_volume_binder(loop_, client_, *informers_, *events_));
        all.push_back(controllers::make_attach_detach(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
        for (const char* name : {"n1", "n2"}) {
            co_await create(std::string("{apiVersion: v1, kind: Node, metadata: {name: ") + name +
                            ", annotations: "
                            "{volumes.kubernetes.io/controller-managed-attach-detach: 'true'}}, "
                            "status: {conditions: [{type: Ready, status: 'True'}]}}");
        }
        co_await create(
            "{apiVersion: v1, kind: PersistentVolume, metadata: {name: v}, spec: "
            "{capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], " +
            std::string(source) + "}}");
        co_await create(
            "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c}, spec: "
            "{storageClassName: '', accessModes: [ReadWriteOnce], resources: "
            "{requests: {storage: 1Gi}}}}");
        EXPECT_TRUE(co_await test::eventually([this] {
            const auto claim = find<PersistentVolumeClaim>("default/c");
            return claim != nullptr && claim->status().phase() == "Bound";
        }));
    }
    base::Awaitable<void> run(const std::string& name, const std::string& node,
                              const char* source = "persistentVolumeClaim: {claimName: c}") {
        co_await create(
            "{apiVersion: v1, kind: Pod, metadata: {name: " + name + "}, spec: {nodeName: " + node +
            ", containers: [{name: main, image: a}], volumes: [{name: v, " + source + "}]}}");
    }
    base::Awaitable<void> end(const std::string& name) {
        api::DeleteOptions now;
        now.grace_period_seconds = 0;
        EXPECT_TRUE(co_await client_->remove<Pod>("default", name, std::move(now)));
    }
    // "n1 attached, n2", by name of the node.
    std::string attachments() {
        std::set<std::string> out;
        for (const auto& a : all<Attachment>())
            out.insert(a->spec().nodename() + (a->status().attached() ? " attached" : ""));
        return fmt::format("{}", fmt::join(out, ", "));
    }
    // The driver's attacher has done it.
    base::Awaitable<void> attached() {
        const std::string name = all<Attachment>().front()->metadata().name();
        co_await change<Attachment>(
            name, [](auto* a) { a->mutable_status()->set_attached(true); }, true);
    }
    std::string reported(const std::string& node) {
        const auto& all = find<Node>(node)->status().volumesattached();
        return all.empty() ? "" : all[0].name();
    }
    bool has_event(const std::string& pod, const std::string& text) {
        const auto all = events_of(pod);
        return std::find(all.begin(), all.end(), text) != all.end();
    }
};

TEST_F(AttachDetachTest, AVolumeFollowsItsPods) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await run("a", "n1");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n1"; }));
        co_await attached();
        EXPECT_TRUE(co_await test::eventually(
            [this] { return reported("n1") == "kubernetes.io/csi/d.example.com^h"; }));
        EXPECT_TRUE(co_await test::eventually([this] {
            return has_event("a",
                             "SuccessfulAttachVolume: AttachVolume.Attach succeeded for "
                             "volume \"v\" ");
        }));
        co_await change<Node>(
            "n1",
            [](auto* n) {
                n->mutable_status()->add_volumesinuse("kubernetes.io/csi/d.example.com^h");
            },
            true);
        // A second node has to wait, and its pod is told why.
        co_await run("b", "n2");
        EXPECT_TRUE(co_await test::eventually([this] {
            return has_event("b",
                             "FailedAttachVolume: Waiting for detach for volume \"v\" Volume "
                             "is already used by pod(s) a");
        }));
        co_await end("a");
        (void)co_await base::sleep_for(base::Millis(50));
        EXPECT_EQ(attachments(), "n1 attached") << "it is mounted there still";
        co_await change<Node>(
            "n1", [](auto* n) { n->mutable_status()->clear_volumesinuse(); }, true);
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n2"; }));
        EXPECT_TRUE(co_await test::eventually([this] { return reported("n1").empty(); }));
        co_await stop();
    });
}

TEST_F(AttachDetachTest, ANodeOutOfServiceIsNotAsked) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await run("a", "n1");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n1"; }));
        co_await attached();
        co_await change<Node>(
            "n1",
            [](auto* n) {
                n->mutable_status()->add_volumesinuse("kubernetes.io/csi/d.example.com^h");
            },
            true);
        co_await end("a");
        co_await change<Node>("n1", [](auto* n) {
            auto* taint = n->mutable_spec()->add_taints();
            taint->set_key("node.kubernetes.io/out-of-service");
            taint->set_effect("NoExecute");
        });
        EXPECT_TRUE(co_await test::eventually([this] { return all<Attachment>().empty(); }));
        co_await stop();
    });
}

TEST_F(AttachDetachTest, MigratedVolumesAreAttachedByTheirDriver) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin("awsElasticBlockStore: {volumeID: vol-1}");
        co_await run("a", "n1");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n1"; }));
        EXPECT_EQ(all<Attachment>()[0]->spec().attacher(), "ebs.csi.aws.com");
        co_await attached();
        EXPECT_TRUE(co_await test::eventually(
            [this] { return reported("n1") == "kubernetes.io/csi/ebs.csi.aws.com^vol-1"; }));
        // The same disk, named in the pod.
        co_await run("b", "n2", "awsElasticBlockStore: {volumeID: 'aws://eu-1a/vol-1'}");
        EXPECT_TRUE(co_await test::eventually([this] { return !events_of("b").empty(); }));
        EXPECT_EQ(attachments(), "n1 attached");
        co_await end("a");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n2"; }));
        EXPECT_TRUE(all<Attachment>()[0]->spec().source().has_inlinevolumespec());
        co_await end("b");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments().empty(); }));
        co_await stop();
    });
}

TEST_F(AttachDetachTest, AMountedVolumeStaysExclusiveWhenItsPvIsReplaced) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await run("a", "n1");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n1"; }));
        co_await attached();
        EXPECT_TRUE(co_await test::eventually([this] { return !reported("n1").empty(); }));
        co_await change<Node>(
            "n1", [this](auto* n) { n->mutable_status()->add_volumesinuse(reported("n1")); }, true);
        co_await end("a");
        co_await change<PersistentVolume>(
            "v", [](auto* v) { v->mutable_metadata()->clear_finalizers(); });
        EXPECT_TRUE(co_await client_->remove<PersistentVolume>("", "v"));
        co_await create(
            "{apiVersion: v1, kind: PersistentVolume, metadata: {name: w}, spec: {capacity: "
            "{storage: 1Gi}, accessModes: [ReadWriteOnce], csi: {driver: d.example.com, "
            "volumeHandle: h}}}");
        co_await create(
            "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: d}, spec: "
            "{storageClassName: '', accessModes: [ReadWriteOnce], resources: "
            "{requests: {storage: 1Gi}}}}");
        co_await run("b", "n2", "persistentVolumeClaim: {claimName: d}");
        EXPECT_TRUE(co_await test::eventually(
            [this] { return !events_of("b").empty() || attachments() != "n1 attached"; }));
        EXPECT_EQ(attachments(), "n1 attached");
        co_await change<Node>(
            "n1", [](auto* n) { n->mutable_status()->clear_volumesinuse(); }, true);
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n2"; }));
        co_await stop();
    });
}

TEST_F(AttachDetachTest, AnIscsiVolumeIsReportedOnOneNodeBesideOtherPlugins) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin(
            "iscsi: {targetPortal: 192.0.2.9, iqn: 'iqn.2001-04.test.example:d', lun: 0}");
        static constexpr const char* kName =
            "kubernetes.io/iscsi/192.0.2.9:iqn.2001-04.test.example:d:0";
        co_await change<Node>(
            "n1",
            [](auto* n) { n->mutable_status()->add_volumesattached()->set_name("flexvolume-x/y"); },
            true);
        co_await run("a", "n2");
        EXPECT_TRUE(co_await test::eventually([this] { return reported("n2") == kName; }));
        co_await run("b", "n1");
        EXPECT_TRUE(co_await test::eventually([this] { return !events_of("b").empty(); }));
        EXPECT_EQ(find<Node>("n1")->status().volumesattached_size(), 1);
        co_await end("a");
        EXPECT_TRUE(co_await test::eventually(
            [this] { return find<Node>("n1")->status().volumesattached_size() == 2; }));
        EXPECT_EQ(reported("n1"), "flexvolume-x/y");
        EXPECT_EQ(reported("n2"), "");
        EXPECT_EQ(attachments(), "");
        // A node that is deleted while the volume is mounted keeps it for a while.
        co_await change<Node>(
            "n1", [](auto* n) { n->mutable_status()->add_volumesinuse(kName); }, true);
        EXPECT_TRUE(co_await client_->remove<Node>("", "n1"));
        EXPECT_TRUE(co_await test::eventually([this] { return find<Node>("n1") == nullptr; }));
        co_await run("d", "n2");
        EXPECT_TRUE(co_await test::eventually([this] { return !events_of("d").empty(); }));
        EXPECT_EQ(reported("n2"), "");
        co_await stop();
    });
}

TEST_F(AttachDetachTest, WhatCannotBeReadIsNotDetached) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await run("a", "n1");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n1"; }));
        co_await attached();
        co_await create(
            "{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: csi-1234}, "
            "spec: {attacher: x, nodeName: n2, source: {persistentVolumeName: unknown}}}");
        // The pod's PV and then its PVC vanish under it.
        EXPECT_TRUE(co_await client_->remove<PersistentVolume>("", "v"));
        EXPECT_TRUE(co_await test::eventually([this] {
            return find<PersistentVolumeClaim>("default/c")->status().phase() == "Lost";
        }));
        EXPECT_TRUE(co_await client_->remove<PersistentVolumeClaim>("default", "c"));
        (void)co_await base::sleep_for(base::Millis(100));
        EXPECT_EQ(attachments(), "n1 attached, n2");
        co_await end("a");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n2"; }));
        co_await stop();
    });
}

TEST_F(AttachDetachTest, WhatFailsIsToldToThePods) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await run("a", "n1");
        EXPECT_TRUE(co_await test::eventually([this] { return attachments() == "n1"; }));
        const std::string name = all<Attachment>().front()->metadata().name();
        co_await change<Attachment>(
            name,
            [](auto* a) {
                a->mutable_status()->mutable_attacherror()->set_message("the disk is on fire");
            },
            true);
        EXPECT_TRUE(co_await test::eventually([this] {
            return has_event("a",
                             "FailedAttachVolume: AttachVolume.Attach failed for volume \"v\" "
                             ": the disk is on fire");
        }));
        co_await stop();
    });
}

}  // namespace
