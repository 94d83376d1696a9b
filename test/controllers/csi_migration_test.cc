// The names by which the kubelet knows in-tree volumes, and their translation to CSI.

#include "api/csi_migration.h"

#include "controllers/storage/attachments.h"
#include "test/controllers/plans.h"

namespace {

using api::core::PersistentVolume;
using controllers_test::parse;

std::string unique_name(const std::string& source, const std::string& meta = "") {
    const auto volume = controllers::attachable_of(*parse<PersistentVolume>(
        "{metadata: {name: pv, " + meta + "}, spec: {claimRef: {namespace: ns}, " + source + "}}"));
    return volume ? volume->unique_name.substr(sizeof("kubernetes.io")) : "none";
}

TEST(CsiMigration, UniqueNamesAreTheKubelets) {
    for (const auto& [source, name] : std::vector<std::pair<std::string, std::string>>{
             {"awsElasticBlockStore: {volumeID: vol-1}", "csi/ebs.csi.aws.com^vol-1"},
             {"awsElasticBlockStore: {volumeID: 'aws://eu-1a/vol-1'}", "csi/ebs.csi.aws.com^vol-1"},
             {"awsElasticBlockStore: {volumeID: 'aws:///vol-1/'}", "csi/ebs.csi.aws.com^vol-1"},
             {"awsElasticBlockStore: {volumeID: 'aws://eu-1a/a/vol-1'}", "none"},
             {"awsElasticBlockStore: {volumeID: 'aws://vol-1'}", "none"},
             {"gcePersistentDisk: {pdName: d}",
              "csi/pd.csi.storage.gke.io^projects/UNSPECIFIED/zones/UNSPECIFIED/disks/d"},
             {"azureDisk: {diskURI: /s/d, kind: Managed}", "csi/disk.csi.azure.com^/s/d"},
             {"azureDisk: {diskURI: /s/d, kind: Shared}", "none"},
             {"azureFile: {secretName: azure-storage-account-acc-secret, shareName: s}",
              "csi/file.csi.azure.com^#acc#s#pv#ns"},
             {"azureFile: {secretName: own, shareName: s, secretNamespace: other}",
              "csi/file.csi.azure.com^#own#s#pv#other"},
             {"cinder: {volumeID: c}", "csi/cinder.csi.openstack.org^c"},
             {"portworxVolume: {volumeID: p}", "csi/pxd.portworx.com^p"},
             {"vsphereVolume: {volumePath: '[ds] a.vmdk'}",
              "csi/csi.vsphere.vmware.com^[ds] a.vmdk"},
             {"iscsi: {targetPortal: 'h:3260', iqn: q, lun: 2}", "iscsi/h:3260:q:2"},
             {"fc: {targetWWNs: [a, b], lun: 0}", "fc/[a b]:0"},
             {"fc: {wwids: [a]}", "fc/[a]"},
             {"nfs: {server: s, path: /}", "none"},
         })
        EXPECT_EQ(unique_name(source), name) << source;
    const auto gce = [](const std::string& zones) {
        return unique_name("gcePersistentDisk: {pdName: d}",
                           "labels: {topology.kubernetes.io/zone: " + zones + "}");
    };
    EXPECT_EQ(gce("us-a1-b"),
              "csi/pd.csi.storage.gke.io^projects/UNSPECIFIED/zones/us-a1-b/disks/d");
    EXPECT_EQ(gce("us-a1-b__us-a1-c"),
              "csi/pd.csi.storage.gke.io^projects/UNSPECIFIED/regions/us-a1/disks/d");
    EXPECT_EQ(gce("us-a1-b__eu-a1-c"), "none");
}

TEST(CsiMigration, AGceDiskHasOneWriter) {
    const auto is_shared = [](const std::string& modes) {
        return controllers::attachable_of(
                   *parse<PersistentVolume>(
                       "{spec: {gcePersistentDisk: {pdName: d}, accessModes: [" + modes + "]}}"))
            ->is_shared;
    };
    EXPECT_TRUE(is_shared("ReadOnlyMany"));
    EXPECT_FALSE(is_shared("ReadWriteMany"));
    EXPECT_FALSE(is_shared("ReadWriteOnce, ReadOnlyMany"));
}

TEST(CsiMigration, AnInlineVolumeBecomesASpec) {
    const auto spec = api::translate_to_csi(
        *parse<api::core::Volume>(
            "{name: v, awsElasticBlockStore: {volumeID: vol-1, fsType: xfs, partition: 2}}"),
        "ns");
    EXPECT_EQ(api::to_json(*spec),
              R"({"csi":{"driver":"ebs.csi.aws.com","volumeHandle":"vol-1","fsType":"xfs",)"
              R"("volumeAttributes":{"partition":"2"}},"accessModes":["ReadWriteOnce"]})");
}

}  // namespace
