// Binding, provisioning and reclaiming of PVs: the rules as tables, and the controllers on the real
// API, where the test is the administrator and the provisioner.

#include <fmt/format.h>

#include "api/volume_binding.h"
#include "controllers/storage/volume_reclaim.h"
#include "controllers/storage/volumes.h"
#include "test/controllers/live_cluster.h"
#include "test/controllers/plans.h"

namespace {

using controllers::Claim;
using controllers::Volume;
using controllers_test::parse;

TEST(VolumeMatching, AReservedVolumeMustStillFit) {
    const auto claim = parse<Claim>(
        "{metadata: {namespace: a, name: c, uid: u}, spec: {storageClassName: fast, accessModes: "
        "[ReadWriteMany], resources: {requests: {storage: 2Gi}}}}");
    const auto matches = [&](const char* size, const char* mode, const char* more) {
        const auto volume = parse<Volume>(fmt::format(
            "{{spec: {{capacity: {{storage: {}}}, accessModes: [{}], claimRef: {{namespace: a, "
            "name: c}}, {}}}}}",
            size, mode, more));
        return !api::matching_volumes(*claim, {volume}).empty();
    };
    EXPECT_TRUE(matches("2Gi", "ReadWriteMany", "storageClassName: another"));
    EXPECT_FALSE(matches("1Gi", "ReadWriteMany", ""));
    EXPECT_FALSE(matches("2Gi", "ReadWriteOnce", ""));
    EXPECT_FALSE(matches("2Gi", "ReadWriteMany", "volumeMode: Block"));
    EXPECT_FALSE(matches("2Gi", "ReadWriteMany", "volumeAttributesClassName: gold"));
}

TEST(VolumeReclaim, FailsWhereNoProvisionerWillAct) {
    const auto reason = [](const char* policy, const char* source, const char* provisioner) {
        auto volume = parse<Volume>(fmt::format(
            "{{spec: {{persistentVolumeReclaimPolicy: {}, {}: {{}}}}}}", policy, source));
        if (*provisioner != '\0')
            (*volume->mutable_metadata()->mutable_annotations())[controllers::kProvisionedBy] =
                provisioner;
        const auto failure = controllers::reclaim_failure(*volume);
        return failure ? failure->reason : "";
    };
    EXPECT_EQ(reason("Retain", "nfs", ""), "");
    EXPECT_EQ(reason("Recycle", "nfs", ""), "");
    EXPECT_EQ(reason("Recycle", "csi", ""), "VolumeFailedRecycle");
    EXPECT_EQ(reason("Delete", "nfs", ""), "VolumeFailedDelete");
    EXPECT_EQ(reason("Delete", "hostPath", "kubernetes.io/host-path"), "VolumeFailedDelete");
    EXPECT_EQ(reason("Delete", "nfs", "example.test/nfs"), "");
    EXPECT_EQ(reason("Delete", "csi", ""), "");
    EXPECT_EQ(reason("Delete", "awsElasticBlockStore", "kubernetes.io/aws-ebs"), "");
}

TEST(VolumeReclaim, AMigratedVolumeIsHandedToItsDriver) {
    const auto next = controllers::with_migration_metadata(*parse<Volume>(
        "{metadata: {annotations: {pv.kubernetes.io/provisioned-by: kubernetes.io/gce-pd}, "
        "finalizers: [kubernetes.io/pv-controller]}, spec: {persistentVolumeReclaimPolicy: "
        "Delete}}"));
    ASSERT_NE(next, nullptr);
    EXPECT_EQ(api::annotation(*next, "pv.kubernetes.io/migrated-to"), "pd.csi.storage.gke.io");
    EXPECT_TRUE(next->metadata().finalizers().empty());
    EXPECT_EQ(controllers::with_migration_metadata(*next), nullptr);
}

class VolumeBinderTest : public test::LiveCluster {
  protected:
    static constexpr const char* kCsi = "csi: {driver: d.example.com, volumeHandle: h}";

    base::Awaitable<void> begin() {
        std::vector<std::unique_ptr<api::Controller>> all;
        for (const auto make : {controllers::make_volume_binder, controllers::make_volume_expansion,
                                controllers::make_ephemeral_volumes})
            all.push_back(make(loop_, client_, *informers_, *events_));
        co_await start(std::move(all));
    }
    base::Awaitable<void> add_volume(std::string name, std::string spec, std::string meta) {
        co_await create(
            fmt::format("{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: {}, {}}}, "
                        "spec: {{capacity: "
                        "{{storage: 1Gi}}, accessModes: [ReadWriteOnce], {}}}}}",
                        name, meta, spec));
    }
    base::Awaitable<void> add_claim(std::string name, std::string spec, std::string meta) {
        co_await create(fmt::format(
            "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {}, {}}}, spec: "
            "{{resources: {{requests: {{storage: 1Gi}}}}, accessModes: [ReadWriteOnce], {}}}}}",
            name, meta, spec));
    }
    base::Awaitable<void> add_class(std::string name, std::string rest) {
        co_await create(fmt::format(
            "{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: {}}}, {}}}",
            name, rest));
    }
    template <class T>
    base::Awaitable<void> expect_phase(std::string key, std::string phase) {
        auto has_it = [&] {
            const auto object = find<T>(key);
            return object != nullptr && object->status().phase() == phase;
        };
        EXPECT_TRUE(co_await test::eventually(has_it)) << key << " is not " << phase;
    }
    base::Awaitable<void> expect_annotation(std::string claim, std::string key, std::string value) {
        auto has_it = [&] {
            const auto object = find<Claim>(claim);
            return object != nullptr && api::annotation(*object, key) == value;
        };
        EXPECT_TRUE(co_await test::eventually(has_it)) << key;
    }
};

TEST_F(VolumeBinderTest, ALostClaimGetsItsVolumeBackBeforeAnyOther) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await add_volume("v", kCsi, "");
        co_await add_claim("data", "storageClassName: ''", "");
        co_await expect_phase<Claim>("default/data", "Bound");
        co_await add_claim("another", "storageClassName: ''", "");
        EXPECT_TRUE(co_await client_->remove<Volume>("", "v"));
        co_await expect_phase<Claim>("default/data", "Lost");
        co_await add_volume("v", kCsi, "");
        co_await expect_phase<Claim>("default/data", "Bound");
        co_await expect_phase<Volume>("v", "Bound");
        EXPECT_EQ(find<Volume>("v")->spec().claimref().name(), "data");
        EXPECT_EQ(find<Claim>("default/another")->spec().volumename(), "");
        co_await stop();
    });
}

TEST_F(VolumeBinderTest, ARestoredClaimBindsOnceTheStaleClaimRefIsRemoved) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await add_volume(
            "v", fmt::format("{}, claimRef: {{namespace: default, name: data, uid: old}}", kCsi),
            "");
        co_await add_claim("data", "volumeName: v",
                           "annotations: {pv.kubernetes.io/bind-completed: 'yes'}");
        co_await expect_phase<Claim>("default/data", "Lost");
        co_await expect_phase<Volume>("v", "Released");
        std::function<void(Volume*)> clear = [](Volume* v) { v->mutable_spec()->clear_claimref(); };
        co_await change<Volume>("v", clear);
        co_await expect_phase<Claim>("default/data", "Bound");
        co_await stop();
    });
}

TEST_F(VolumeBinderTest, AVolumeWithoutItsClaimIsReleasedOrFails) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await add_volume(
            "nfs", "nfs: {server: s, path: /a}, persistentVolumeReclaimPolicy: Delete", "");
        co_await add_claim("data", "volumeName: nfs", "");
        co_await expect_phase<Claim>("default/data", "Bound");
        co_await add_volume("second",
                            fmt::format("{}, persistentVolumeReclaimPolicy: Delete, claimRef: "
                                        "{{namespace: default, name: data, uid: {}}}",
                                        kCsi, find<Claim>("default/data")->metadata().uid()),
                            "annotations: {pv.kubernetes.io/provisioned-by: d.example.com}");
        co_await expect_phase<Volume>("second", "Released");
        EXPECT_TRUE(co_await client_->remove<Claim>("default", "data"));
        co_await expect_phase<Volume>("nfs", "Failed");
        EXPECT_NE(find<Volume>("nfs")->status().message().find("no deletable volume plugin"),
                  std::string::npos);
        co_await stop();
    });
}

TEST_F(VolumeBinderTest, ASelectedNodeMeansProvisioningNotAnyFreeVolume) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await add_class(
            "late", "provisioner: kubernetes.io/aws-ebs, volumeBindingMode: WaitForFirstConsumer");
        co_await add_volume("v", fmt::format("{}, storageClassName: late", kCsi), "");
        co_await expect_phase<Volume>("v", "Available");
        co_await add_claim("data", "storageClassName: late",
                           "annotations: {volume.kubernetes.io/selected-node: n1}");
        co_await expect_annotation("default/data", controllers::kStorageProvisioner,
                                   "ebs.csi.aws.com");
        EXPECT_EQ(find<Claim>("default/data")->spec().volumename(), "");
        co_await stop();
    });
}

TEST_F(VolumeBinderTest, AMigratedVolumeIsExpandedByItsDriver) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await add_class("ebs", "provisioner: kubernetes.io/aws-ebs, allowVolumeExpansion: true");
        co_await add_volume("v", "awsElasticBlockStore: {volumeID: vol-1}, storageClassName: ebs",
                            "");
        co_await add_claim("data", "storageClassName: ebs, volumeName: v", "");
        co_await expect_phase<Claim>("default/data", "Bound");
        std::function<void(Claim*)> grow = [](Claim* c) {
            (*c->mutable_spec()->mutable_resources()->mutable_requests())["storage"].set_string(
                "2Gi");
        };
        co_await change<Claim>("default/data", grow);
        co_await expect_annotation("default/data", "volume.kubernetes.io/storage-resizer",
                                   "ebs.csi.aws.com");
        co_await stop();
    });
}

TEST_F(VolumeBinderTest, AnEphemeralClaimIsCreatedOnceItsNameIsFree) {
    test::on_loop(loop_, [this]() -> base::Awaitable<void> {
        co_await begin();
        co_await create(
            "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: "
            "a}], volumes: [{name: v, ephemeral: {volumeClaimTemplate: {spec: {accessModes: "
            "[ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}]}}");
        co_await expect_phase<Claim>("default/p-v", "Pending");
        const std::string first = find<Claim>("default/p-v")->metadata().uid();
        EXPECT_TRUE(co_await client_->remove<Claim>("default", "p-v"));
        auto is_back = [&] {
            const auto claim = find<Claim>("default/p-v");
            return claim != nullptr && claim->metadata().uid() != first;
        };
        EXPECT_TRUE(co_await test::eventually(is_back));
        co_await stop();
    });
}

}  // namespace
