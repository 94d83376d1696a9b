// What a node may do, and what it may write.

#include "apiserver/auth/node_authorizer.h"

#include <fmt/format.h>

#include "apiserver/admission/admission.h"
#include "apiserver/auth/authorizer.h"
#include "test/apiserver/object_fixture.h"

namespace apiserver {
namespace {

class NodeTest : public ObjectTest {
  protected:
    NodeTest() {
        have("{apiVersion: v1, kind: Node, metadata: {name: a, uid: u}}");
        have(
            R"({apiVersion: v1, kind: Pod, metadata: {name: p, namespace: 'n'}, spec: {nodeName: a, serviceAccountName: robot,
  imagePullSecrets: [{name: pull}],
  containers: [{name: c, env: [{name: X, valueFrom: {secretKeyRef: {name: key, key: k}}}], envFrom: [{configMapRef: {name: env}}]}],
  volumes: [{name: s, secret: {secretName: mounted}}, {name: d, persistentVolumeClaim: {claimName: data}},
            {name: t, projected: {sources: [{secret: {name: projected}}, {configMap: {name: both}}]}}]}})");
        have(
            "{apiVersion: v1, kind: Pod, metadata: {name: q, namespace: 'n'}, spec: {nodeName: "
            "b}}");
        have(
            "{apiVersion: v1, kind: Pod, metadata: {name: m, namespace: 'n', annotations: "
            "{kubernetes.io/config.mirror: x}}, spec: {nodeName: a, volumes: [{name: s, secret: "
            "{secretName: stolen}}]}}");
        have(
            "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: 'n'}, "
            "spec: {volumeName: disk}}");
        have(
            "{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk}, spec: {claimRef: "
            "{namespace: 'n', name: data}, csi: {driver: d, volumeHandle: h, nodeStageSecretRef: "
            "{namespace: storage, name: stage}, controllerPublishSecretRef: {namespace: storage, "
            "name: publish}, controllerExpandSecretRef: {namespace: storage, name: expand}}}}");
        have("{apiVersion: v1, kind: PersistentVolume, metadata: {name: other}}");
    }

    // "verb group/resource/subresource namespace/name [selector]"
    std::string may(const std::string& what, const std::string& node = "a") {
        std::vector<std::string> words;
        std::istringstream in(what);
        for (std::string word; in >> word;)
            words.push_back(word);
        AccessRequest request;
        request.verb = words[0];
        const auto dot = words[1].find('.');
        request.resource = words[1].substr(0, dot);
        if (dot != std::string::npos) request.api_group = words[1].substr(dot + 1);
        if (const auto slash = request.resource.find('/'); slash != std::string::npos) {
            request.subresource = request.resource.substr(slash + 1);
            request.resource.resize(slash);
        }
        if (words.size() > 2) {
            const auto slash = words[2].find('/');
            request.namespace_name = words[2].substr(0, slash);
            request.name = words[2].substr(slash + 1);
        }
        if (words.size() > 3) request.field_selector = words[3];
        const User user{"system:node:" + node, "", {"system:nodes", "system:authenticated"}};
        const auto decision = *authorizer_.decide(user, request);
        return decision.allowed ? "yes" : decision.reason;
    }

    // What admission has against the node's write; "" for nothing.
    std::string create(const std::string& yaml) {
        const auto o = object(yaml);
        return error_of(base::Result<int>(
            wrap(admit_node_create(caches_, node_, api::resource_of(o->GetDescriptor()), *o))));
    }
    std::string update(const std::string& old, const std::string& now, const char* sub = "") {
        const auto before = object(old);
        const auto after = object(now);
        return error_of(base::Result<int>(wrap(admit_node_update(
            node_, api::resource_of(after->GetDescriptor()), *after, *before, sub))));
    }
    static base::Result<int> wrap(base::Status status) {
        if (!status) return status.error();
        return 0;
    }

    const User node_{"system:node:a", "", {"system:nodes"}};
    Authorizer authorizer_{caches_};
};

TEST_F(NodeTest, ReadsWhatItsPodsUse) {
    for (const char* secret : {"pull", "key", "mounted", "projected"})
        EXPECT_EQ(may(fmt::format("get secrets n/{}", secret)), "yes") << secret;
    for (const char* map : {"env", "both"})
        EXPECT_EQ(may(fmt::format("watch configmaps n/{}", map)), "yes") << map;
    EXPECT_EQ(may("get persistentvolumeclaims n/data"), "yes");
    EXPECT_EQ(may("get persistentvolumes /disk"), "yes");
    EXPECT_EQ(may("get secrets storage/stage"), "yes");
    EXPECT_EQ(may("create serviceaccounts/token n/robot"), "yes");
    EXPECT_EQ(may("get pods n/p"), "yes");
}

TEST_F(NodeTest, ReadsNothingElse) {
    have(
        "{apiVersion: v1, kind: PersistentVolume, metadata: {name: nowhere}, spec: {claimRef: "
        "{name: data}}}");
    const std::string none = "node: no relationship found between node 'a' and this object";
    for (const char* what :
         {"get secrets n/other", "get secrets m/key", "get secrets n/stolen", "get pods n/q",
          "get secrets storage/publish", "get secrets storage/expand",
          "get persistentvolumes /nowhere", "get persistentvolumeclaims /data",
          "get persistentvolumes /other", "create serviceaccounts/token n/default"})
        EXPECT_EQ(may(what), none) << what;
    EXPECT_EQ(may("get secrets n/key", "b"),
              "node: no relationship found between node 'b' and this object");
    EXPECT_EQ(may("list secrets"), "node: can only read namespaced object of this type");
    EXPECT_EQ(may("list secrets n/"), "node: No Object name found");
    EXPECT_EQ(may("delete secrets n/key"), "node: can only read resources of this type");
    EXPECT_EQ(may("list nodes"), "node: node 'a' cannot read all nodes, only its own Node object");
    EXPECT_EQ(may("list pods"), "node: can only list/watch pods with spec.nodeName field selector");
    EXPECT_EQ(may("list pods / spec.nodeName=b"),
              "node: can only list/watch pods with spec.nodeName field selector");
    EXPECT_EQ(may("list pods / spec.nodeName=a"), "yes");
}

TEST_F(NodeTest, AccessFollowsThePodsAndNotTheLastAnswer) {
    const auto pod = [this](const char* name, const char* node, const char* secret) {
        have(
            fmt::format("{{apiVersion: v1, kind: Pod, metadata: {{name: {}, namespace: 'n'}}, "
                        "spec: {{nodeName: {}, imagePullSecrets: [{{name: {}}}]}}}}",
                        name, node, secret));
    };
    pod("z", "a", "last");
    EXPECT_EQ(may("list secrets n/last"), "yes");
    EXPECT_EQ(may("watch secrets n/last"), "yes");
    pod("b", "a", "first");  // it moves the others
    EXPECT_EQ(may("watch secrets n/last"), "yes");
    pod("z", "a", "another");
    EXPECT_NE(may("watch secrets n/last"), "yes");
    pod("z", "b", "last");
    EXPECT_NE(may("watch secrets n/last"), "yes");
}

TEST_F(NodeTest, WritesWhatIsItsOwn) {
    EXPECT_EQ(may("patch nodes/status /a"), "yes");
    EXPECT_EQ(may("patch nodes /b"), "node: node 'a' cannot modify other nodes");
    EXPECT_EQ(may("update leases.coordination.k8s.io kube-node-lease/a"), "yes");
    EXPECT_NE(may("update leases.coordination.k8s.io kube-node-lease/b"), "yes");
    EXPECT_NE(may("update leases.coordination.k8s.io kube-system/a"), "yes");
    EXPECT_EQ(may("delete pods n/p"), "yes");
    EXPECT_NE(may("delete pods n/q"), "yes");
    EXPECT_EQ(may("list services"), "yes");
    EXPECT_NE(may("create services n/x"), "yes");
}

TEST_F(NodeTest, SomebodyOfTheGroupWithoutANameMayNothing) {
    AccessRequest request;
    request.verb = "list";
    request.resource = "services";
    EXPECT_FALSE(authorizer_.decide({"eve", "", {"system:nodes"}}, request)->allowed);
}

TEST_F(NodeTest, MakesMirrorPodsOnly) {
    const std::string pod = "{apiVersion: v1, kind: Pod, metadata: {name: x, namespace: 'n'";
    const std::string mirror = ", annotations: {kubernetes.io/config.mirror: x}";
    const std::string owner =
        ", ownerReferences: [{apiVersion: v1, kind: Node, name: a, uid: u, controller: true}]";
    EXPECT_NE(create(pod + "}, spec: {nodeName: a}}").find("can only create mirror pods"),
              std::string::npos);
    EXPECT_EQ(create(pod + mirror + owner + "}, spec: {nodeName: a}}"), "");
    EXPECT_NE(create(pod + mirror + owner + "}, spec: {nodeName: b}}"), "");
    EXPECT_NE(create(pod + mirror + "}, spec: {nodeName: a}}"), "");
    EXPECT_NE(create(pod + mirror + owner +
                     "}, spec: {nodeName: a, volumes: [{name: s, secret: {secretName: x}}]}}")
                  .find("can not create pods that reference secrets"),
              std::string::npos);
}

TEST_F(NodeTest, MirrorPodsReferenceNoApiObjects) {
    const std::string pod =
        "{apiVersion: v1, kind: Pod, metadata: {name: x, namespace: 'n', annotations: "
        "{kubernetes.io/config.mirror: x}, ownerReferences: [{apiVersion: v1, kind: Node, name: a, "
        "uid: u, controller: true}]}, spec: {nodeName: a, ";
    for (const char* source : {"emptyDir: {}", "projected: {sources: [{downwardAPI: {}}]}"})
        EXPECT_EQ(create(pod + "volumes: [{name: v, " + source + "}]}}"), "") << source;
    for (const char* source : {"csi: {driver: d}", "ephemeral: {}", "glusterfs: {endpoints: e}",
                               "projected: {sources: [{serviceAccountToken: {path: t}}]}",
                               "projected: {sources: [{clusterTrustBundle: {path: t}}]}",
                               "projected: {sources: [{podCertificate: {signerName: a/b}}]}"})
        EXPECT_NE(create(pod + "volumes: [{name: v, " + source + "}]}}"), "") << source;
    EXPECT_NE(create(pod + "resourceClaims: [{name: c, resourceClaimName: c}]}}"), "");
}

TEST_F(NodeTest, WritesOnlyItsOwnStatusFields) {
    const std::string pod =
        "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {nodeName: a}, status: {";
    const std::string claim = "{apiVersion: v1, kind: PersistentVolumeClaim, status: {";
    const auto set = [&](const std::string& object, const char* fields) {
        return update(object + "}}", object + fields + "}}", "status");
    };
    EXPECT_EQ(set(pod, "phase: Running"), "");
    EXPECT_NE(set(pod, "resourceClaimStatuses: [{name: r, resourceClaimName: c}]"), "");
    EXPECT_NE(set(pod, "extendedResourceClaimStatus: {resourceClaimName: c}"), "");
    EXPECT_EQ(set(claim, "capacity: {storage: 1Gi}, allocatedResourceStatuses: {storage: a}"), "");
    EXPECT_NE(set(claim, "phase: Lost"), "");
}

TEST_F(NodeTest, CannotHaveItsNodeGarbageCollected) {
    const std::string node = "{apiVersion: v1, kind: Node, metadata: {name: a";
    EXPECT_EQ(update(node + "}}", node + ", ownerReferences: [{name: gone}]}}", "status"),
              "nodes \"a\" is forbidden: node \"a\" is not allowed to modify ownerReferences");
}

TEST_F(NodeTest, DoesNotSteerWhatRunsOnIt) {
    const std::string node = "{apiVersion: v1, kind: Node, metadata: {name: a";
    EXPECT_EQ(create(node + ", labels: {kubernetes.io/os: linux, mine: x}}}"), "");
    EXPECT_NE(create(node + ", labels: {node-restriction.kubernetes.io/safe: x}}}"), "");
    EXPECT_EQ(update(node + "}}", node + ", labels: {x.node.kubernetes.io/y: z}}}"), "");
    EXPECT_EQ(update(node + "}}", node + ", labels: {node-role.kubernetes.io/master: ''}}}"),
              "nodes \"a\" is forbidden: node \"a\" is not allowed to modify labels: "
              "node-role.kubernetes.io/master");
    EXPECT_EQ(update(node + "}, spec: {taints: [{key: t, effect: NoSchedule}]}}", node + "}}"),
              "nodes \"a\" is forbidden: node \"a\" is not allowed to modify taints");
    EXPECT_NE(update("{apiVersion: v1, kind: Node, metadata: {name: b}}",
                     "{apiVersion: v1, kind: Node, metadata: {name: b}}"),
              "");
}

}  // namespace
}  // namespace apiserver
