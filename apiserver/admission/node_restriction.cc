// NodeRestriction: a node writes its own objects, and those of its pods that are its to write.
// Whether it may write that kind at all is the NodeAuthorizer's. Source: kube-apiserver's plug-in.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "api/proto/certificates_v1.pb.h"
#include "api/proto/coordination_v1.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/references.h"
#include "api/status.h"
#include "api/util.h"
#include "api/worker_names.h"
#include "apiserver/admission/admission.h"
#include "apiserver/auth/node_authorizer.h"
#include "api/kinds/pem.h"

namespace apiserver {

namespace core = api::core;
namespace dra = ::k8s::io::api::resource::v1;
using SigningRequest = api::certificates::CertificateSigningRequest;

namespace {

constexpr const char* kMirror = "kubernetes.io/config.mirror";

// The API objects that a volume needs; "" if it needs none. Unknown sources count as needing some.
std::string_view referenced_by(const core::VolumeSource& volume) {
    static const std::set<std::string_view> kLocal{"awsElasticBlockStore",
                                                   "azureDisk",
                                                   "cephfs",
                                                   "cinder",
                                                   "downwardAPI",
                                                   "emptyDir",
                                                   "fc",
                                                   "flexVolume",
                                                   "flocker",
                                                   "gcePersistentDisk",
                                                   "gitRepo",
                                                   "hostPath",
                                                   "image",
                                                   "iscsi",
                                                   "nfs",
                                                   "photonPersistentDisk",
                                                   "portworxVolume",
                                                   "projected",
                                                   "quobyte",
                                                   "rbd",
                                                   "scaleIO",
                                                   "storageos",
                                                   "vsphereVolume"};
    if (volume.has_persistentvolumeclaim()) return "persistentvolumeclaims";
    if (volume.has_ephemeral()) return "persistentvolumeclaims (via ephemeral volumes)";
    if (volume.has_csi()) return "csidrivers (via CSI volumes)";
    if (volume.has_glusterfs()) return "endpoints (via glusterFS volumes)";
    for (const auto& source : volume.projected().sources()) {
        if (source.has_serviceaccounttoken()) return "serviceaccounts (via projected volumes)";
        if (source.has_clustertrustbundle()) return "clustertrustbundles";
        if (source.has_podcertificate()) return "podcertificates";
        if (!source.has_downwardapi()) return "an unknown projected volume source";
    }
    std::vector<const google::protobuf::FieldDescriptor*> fields;
    core::VolumeSource::GetReflection()->ListFields(volume, &fields);
    for (const auto* field : fields)
        if (!kLocal.contains(field->name())) return "an unknown volume type";
    return {};
}

// A mirror pod shows what the node runs by itself: it belongs to the node and gives it nothing.
std::string against_new_pod(CacheSet& caches, const std::string& node, const core::Pod& pod) {
    const auto& m = pod.metadata();
    const auto& spec = pod.spec();
    if (!m.annotations().contains(kMirror))
        return fmt::format(
            "pod does not have \"{}\" annotation, node \"{}\" can only create mirror pods", kMirror,
            node);
    if (spec.nodename() != node)
        return fmt::format("node \"{}\" can only create pods with spec.nodeName set to itself",
                           node);
    if (m.ownerreferences_size() > 1)
        return fmt::format(
            "node \"{}\" can only create pods with a single owner reference set to itself", node);
    if (m.ownerreferences_size() == 0 || m.ownerreferences(0).apiversion() != "v1" ||
        m.ownerreferences(0).kind() != "Node" || m.ownerreferences(0).name() != node)
        return fmt::format("node \"{}\" can only create pods with an owner reference set to itself",
                           node);
    const auto& owner = m.ownerreferences(0);
    if (!owner.controller())
        return fmt::format(
            "node \"{}\" can only create pods with a controller owner reference set to itself",
            node);
    if (owner.blockownerdeletion())
        return fmt::format("node \"{}\" must not set blockOwnerDeletion on an owner reference",
                           node);
    const auto& nodes = api::resource_of<core::Node>();
    const auto found = caches.of(nodes).find(nodes.storage_key("", node));
    if (!found || api::meta_of(*found->object()).uid() != owner.uid())
        return fmt::format("node {} UID mismatch: got {}", node, owner.uid());
    const auto refuse = [&](std::string_view what) {
        return fmt::format("node \"{}\" can not create pods that reference {}", node, what);
    };
    if (!spec.serviceaccountname().empty()) return refuse("serviceaccounts");
    const auto references = api::references_of(spec);
    if (!references.secrets.empty()) return refuse("secrets");
    if (!references.config_maps.empty()) return refuse("configmaps");
    for (const auto& volume : spec.volumes())
        if (const auto what = referenced_by(volume.volumesource()); !what.empty())
            return refuse(what);
    if (!spec.resourceclaims().empty()) return refuse("resourceclaims");
    return {};
}

// What a kubelet may say of its node. Others steer what runs there.
bool is_kubelet_label(const std::string& label) {
    static const std::set<std::string_view> kNames{"kubernetes.io/hostname",
                                                   "kubernetes.io/arch",
                                                   "kubernetes.io/os",
                                                   "beta.kubernetes.io/arch",
                                                   "beta.kubernetes.io/os",
                                                   "beta.kubernetes.io/instance-type",
                                                   "node.kubernetes.io/instance-type",
                                                   "topology.kubernetes.io/zone",
                                                   "topology.kubernetes.io/region",
                                                   "failure-domain.beta.kubernetes.io/zone",
                                                   "failure-domain.beta.kubernetes.io/region"};
    if (kNames.contains(label)) return true;
    const std::string_view domain = std::string_view(label).substr(0, label.find('/'));
    const auto below = [&](std::string_view parent) {
        return domain == parent || domain.ends_with("." + std::string(parent));
    };
    return below("kubelet.kubernetes.io") || below("node.kubernetes.io");
}

bool is_reserved_label(const std::string& label) {
    const auto slash = label.find('/');
    if (slash == std::string::npos) return false;
    const std::string_view domain = std::string_view(label).substr(0, slash);
    const auto below = [&](std::string_view parent) {
        return domain == parent || domain.ends_with("." + std::string(parent));
    };
    if (below("node-restriction.kubernetes.io")) return true;
    return (below("kubernetes.io") || below("k8s.io")) && !is_kubelet_label(label);
}

// Those that differ, and that a node may not set.
std::set<std::string> reserved_changes(const api::Labels& now, const api::Labels& before) {
    std::set<std::string> out;
    const auto note = [&](const api::Labels& in, const api::Labels& other) {
        for (const auto& [key, value] : in)
            if (const auto it = other.find(key); it == other.end() || it->second != value)
                if (is_reserved_label(key)) out.insert(key);
    };
    note(now, before);
    note(before, now);
    return out;
}

std::string against_node(const std::string& node, const core::Node& now, const core::Node* before) {
    if (now.metadata().name() != node)
        return fmt::format("node \"{}\" is not allowed to modify node \"{}\"", node,
                           now.metadata().name());
    const auto labels = reserved_changes(now.metadata().labels(),
                                         before ? before->metadata().labels() : api::Labels());
    if (before == nullptr) {
        if (now.spec().has_configsource())
            return fmt::format(
                "node \"{}\" is not allowed to create pods with a non-nil configSource", node);
        if (!labels.empty())
            return fmt::format("node \"{}\" is not allowed to set the following labels: {}", node,
                               fmt::join(labels, ", "));
        return {};
    }
    if (now.spec().has_configsource() &&
        !api::same(now.spec().configsource(), before->spec().configsource()))
        return fmt::format(
            "node \"{}\" is not allowed to update configSource to a new non-nil configSource",
            node);
    if (!std::ranges::equal(now.spec().taints(), before->spec().taints(), api::same))
        return fmt::format("node \"{}\" is not allowed to modify taints", node);
    // The garbage collector would delete the Node, which could then register without its taints.
    if (!std::ranges::equal(now.metadata().ownerreferences(), before->metadata().ownerreferences(),
                            api::same))
        return fmt::format("node \"{}\" is not allowed to modify ownerReferences", node);
    // The API server would no longer verify its kubelet.
    if (before->metadata().labels().contains(api::kWorkerLabel) &&
        !now.metadata().labels().contains(api::kWorkerLabel))
        return fmt::format("node \"{}\" is not allowed to remove the label {}", node,
                           api::kWorkerLabel);
    if (!labels.empty())
        return fmt::format("node \"{}\" is not allowed to modify labels: {}", node,
                           fmt::join(labels, ", "));
    return {};
}

std::string against_pod_status(const std::string& node, const core::Pod& now,
                               const core::Pod& before) {
    if (before.spec().nodename() != node)
        return fmt::format(
            "node \"{}\" can only update pod status for pods with spec.nodeName set to itself",
            node);
    const auto& a = now.metadata().labels();
    const auto& b = before.metadata().labels();
    const bool same = a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& l) {
                          const auto it = b.find(l.first);
                          return it != b.end() && it->second == l.second;
                      });
    if (!same) return fmt::format("node \"{}\" cannot update labels through pod status", node);
    // These fields decide which ResourceClaims the node may read.
    const auto& status = now.status();
    const auto& old = before.status();
    if (!std::ranges::equal(status.resourceclaimstatuses(), old.resourceclaimstatuses(),
                            api::equivalent) ||
        !api::equivalent(status.extendedresourceclaimstatus(), old.extendedresourceclaimstatus()) ||
        !std::ranges::equal(status.nodeallocatableresourceclaimstatuses(),
                            old.nodeallocatableresourceclaimstatuses(), api::equivalent))
        return fmt::format("node \"{}\" cannot update resource claim statuses", node);
    return {};
}

std::string against_claim_status(const std::string& node, const api::Message& now,
                                 const api::Message& old) {
    const auto plain = [](const api::Message& claim) {
        auto out = api::copy(api::as<core::PersistentVolumeClaim>(claim));
        out->mutable_metadata()->clear_resourceversion();
        out->mutable_metadata()->clear_managedfields();
        auto* status = out->mutable_status();
        status->clear_capacity();
        status->clear_conditions();
        status->clear_allocatedresources();
        status->clear_allocatedresourcestatuses();
        return out;
    };
    return api::equivalent(*plain(now), *plain(old))
               ? ""
               : fmt::format(
                     "node \"{}\" is not allowed to update fields other than status.quantity "
                     "and status.conditions",
                     node);
}

// Its own have its name.
std::string against_own_named(const std::string& node, const api::Message& object) {
    const auto* type = object.GetDescriptor();
    const bool lease = type == api::coordination::Lease::descriptor();
    if (!lease && type != api::storage::CSINode::descriptor()) return {};
    if (lease && api::meta_of(object).namespace_() != "kube-node-lease")
        return "can only access leases in the \"kube-node-lease\" system namespace";
    if (api::meta_of(object).name() == node) return {};
    return fmt::format("can only access {} with the same name as the requesting node",
                       lease ? "node lease" : "CSINode");
}

std::string against_slice(const std::string& node, const api::Message& object) {
    if (object.GetDescriptor() != dra::ResourceSlice::descriptor()) return {};
    return api::as<dra::ResourceSlice>(object).spec().nodename() == node
               ? ""
               : "can only create ResourceSlice with the same NodeName as the requesting node";
}

std::string against_csr(const std::string& node, const SigningRequest& request) {
    const std::string& signer = request.spec().signername();
    if (signer != "kubernetes.io/kubelet-serving" &&
        signer != "kubernetes.io/kube-apiserver-client-kubelet")
        return {};
    const auto subject = kinds::read_signing_request(request.spec().request());
    if (!subject) return "unable to parse csr";
    if (subject->common_name == "system:node:" + node) return {};
    return "can only create a node CSR with CN=system:node:" + node;
}

constexpr const char* kOnlyClaimStatus = "may only update PVC status";
constexpr const char* kOnlyCreate = "can only create PodCertificateRequests";

base::Status judged(const api::ResourceInfo& resource, const api::Message& object,
                    const std::string& why) {
    if (why.empty()) return {};
    return api::forbidden(resource.qualified(), api::meta_of(object).name(), why);
}

std::string unknown(const User& user) {
    return fmt::format("could not determine node from user \"{}\"", user.name);
}

}  // namespace

base::Status admit_node_create(CacheSet& caches, const User& user,
                               const api::ResourceInfo& resource, const api::Message& object) {
    const auto node = node_of(user);
    if (!node) return {};
    if (node->empty()) return judged(resource, object, unknown(user));
    const auto* type = object.GetDescriptor();
    std::string why = against_own_named(*node, object);
    if (type == core::Pod::descriptor())
        why = against_new_pod(caches, *node, api::as<core::Pod>(object));
    if (type == core::Node::descriptor())
        why = against_node(*node, api::as<core::Node>(object), nullptr);
    if (type == SigningRequest::descriptor())
        why = against_csr(*node, api::as<SigningRequest>(object));
    if (type == core::PersistentVolumeClaim::descriptor()) why = kOnlyClaimStatus;
    if (why.empty()) why = against_slice(*node, object);
    return judged(resource, object, why);
}

base::Status admit_node_update(const User& user, const api::ResourceInfo& resource,
                               const api::Message& object, const api::Message& old,
                               std::string_view subresource) {
    const auto node = node_of(user);
    if (!node) return {};
    if (node->empty()) return judged(resource, object, unknown(user));
    const auto* type = object.GetDescriptor();
    std::string why = against_own_named(*node, object);
    if (type == core::Pod::descriptor())
        why = subresource == "status"
                  ? against_pod_status(*node, api::as<core::Pod>(object), api::as<core::Pod>(old))
                  : fmt::format(
                        "unexpected operation \"UPDATE\", node \"{}\" "
                        "can only create and delete mirror pods",
                        *node);
    if (type == core::Node::descriptor())
        why = against_node(*node, api::as<core::Node>(object), &api::as<core::Node>(old));
    if (type == core::PersistentVolumeClaim::descriptor())
        why = subresource == "status" ? against_claim_status(*node, object, old) : kOnlyClaimStatus;
    if (type == api::certificates::PodCertificateRequest::descriptor()) why = kOnlyCreate;
    if (why.empty()) why = against_slice(*node, old);
    return judged(resource, object, why);
}

base::Status admit_node_delete(const User& user, const api::ResourceInfo& resource,
                               const api::Message& object) {
    const auto node = node_of(user);
    if (!node) return {};
    if (node->empty()) return judged(resource, object, unknown(user));
    const auto* type = object.GetDescriptor();
    std::string why = against_own_named(*node, object);
    if (type == core::Pod::descriptor() && api::as<core::Pod>(object).spec().nodename() != *node)
        why =
            fmt::format("node \"{}\" can only delete pods with spec.nodeName set to itself", *node);
    if (type == core::Node::descriptor() && api::meta_of(object).name() != *node)
        why = fmt::format("node \"{}\" is not allowed to modify node \"{}\"", *node,
                          api::meta_of(object).name());
    if (type == core::PersistentVolumeClaim::descriptor()) why = kOnlyClaimStatus;
    if (type == api::certificates::PodCertificateRequest::descriptor()) why = kOnlyCreate;
    if (why.empty()) why = against_slice(*node, object);
    return judged(resource, object, why);
}

}  // namespace apiserver
