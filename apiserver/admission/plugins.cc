// The plug-ins of admission, in upstream's order. test/data/admission_plugins.txt has upstream's
// operations and subresources for each, and a test compares this table with it.

#include "api/proto/certificates_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/proto/scheduling_v1.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/plugin.h"
#include "api/util.h"
#include "api/v1.h"

namespace apiserver {

namespace core = api::core;
namespace dra = ::k8s::io::api::resource::v1;
using SigningRequest = api::certificates::CertificateSigningRequest;

namespace {

constexpr unsigned kCreate = Plugin::kCreate, kUpdate = Plugin::kUpdate, kDelete = Plugin::kDelete;

template <class T>
const google::protobuf::Descriptor* of() {
    return T::descriptor();
}

// LimitRanges do not apply to a terminating object, whose finalizers must stay removable.
bool is_terminating(const Admitting& w) {
    return w.write.old && api::meta_of(*w.write.old).has_deletiontimestamp();
}
// A PVC that is older than a LimitRange can still be labeled, bound and annotated.
bool keeps_claim_size(const Admitting& w) {
    using Claim = api::core::PersistentVolumeClaim;
    return w.write.old && w.subject().GetDescriptor() == Claim::descriptor() &&
           api::same(api::as<Claim>(w.subject()).spec().resources(),
                     api::as<Claim>(*w.write.old).spec().resources());
}
base::Status limit_defaults(const Admitting& w) {
    if (!is_terminating(w)) set_limit_defaults(w.caches(), w.write.object.get());
    return {};
}
base::Status limits(const Admitting& w) {
    if (is_terminating(w) || keeps_claim_size(w)) return {};
    return check_limits(w.caches(), w.resource, w.subject());
}
base::Task<void> account(Admitting w) {
    return admit_service_account(w.caches(), w.write.object, w.registry.admission().mount_tokens);
}
base::Task<void> final_account(Admitting w) {
    return check_service_account(w.caches(), w.write.object, w.write.old != nullptr);
}
base::Status node_create(const Admitting& w) {
    return admit_node_create(w.caches(), w.context.user, w.resource, *w.write.object);
}
base::Status node_update(const Admitting& w) {
    return admit_node_update(w.context.user, w.resource, *w.write.object, *w.write.old,
                             w.write.subresource);
}
base::Status node_delete(const Admitting& w) {
    return admit_node_delete(w.context.user, w.resource, *w.write.old);
}
base::Task<void> priority(Admitting w) {
    return admit_priority(w.caches(), w.write.object);
}
base::Status same_priority(const Admitting& w) {
    keep_priority(w.write.object.get(), *w.write.old);
    return {};
}
base::Status priority_class(const Admitting& w) {
    return admit_priority_class(w.caches(), *w.write.object);
}

std::vector<Plugin> make() {
    constexpr auto kAnyPart = Plugin::kAnyPart;
    return {
        {.name = "NamespaceLifecycle", .admit_later = check_namespace},
        {.name = "NamespaceLifecycle",
         .of = of<core::Namespace>(),
         .on = kDelete,
         .admit = check_immortal},
        {.name = "", .of = of<SigningRequest>(), .admit = sign_request},
        // Also at the end. Here, so that no other validation error hides this one.
        {.name = "", .of = of<dra::ResourceClaim>(), .admit = check_admin_access},
        {.name = "",
         .of = of<dra::ResourceClaim>(),
         .on = kUpdate,
         .part = "status",
         .admit = check_admin_access},
        {.name = "",
         .of = of<dra::ResourceClaim>(),
         .on = kUpdate,
         .part = "status",
         .admit = check_claim_status_access},
        {.name = "", .of = of<dra::ResourceClaimTemplate>(), .admit = check_admin_access},
        {.name = "",
         .of = of<SigningRequest>(),
         .on = kUpdate,
         .part = kAnyPart,
         .admit = date_conditions},
        {.name = "",
         .of = of<core::PersistentVolume>(),
         .on = kUpdate,
         .part = "status",
         .admit = date_phase},
        {.name = "",
         .of = of<dra::ResourceSlice>(),
         .on = kCreate | kUpdate,
         .admit = date_slice_taints},
        {.name = "",
         .of = of<dra::DeviceTaintRule>(),
         .on = kCreate | kUpdate,
         .admit = date_rule_taint},
        {.name = "LimitRanger", .of = of<core::Pod>(), .admit = limit_defaults},
        {.name = "LimitRanger",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .part = "resize",
         .admit = limit_defaults},
        {.name = "LimitRanger", .of = of<core::Pod>(), .admit = limits, .at_end = true},
        {.name = "LimitRanger",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .part = "resize",
         .admit = limits,
         .at_end = true},
        {.name = "LimitRanger",
         .of = of<core::PersistentVolumeClaim>(),
         .on = kCreate | kUpdate,
         .admit = limits,
         .at_end = true},
        {.name = "ServiceAccount", .of = of<core::Pod>(), .admit_later = account},
        {.name = "ServiceAccount",
         .of = of<core::Pod>(),
         .admit_later = final_account,
         .at_end = true},
        {.name = "ServiceAccount",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .part = "ephemeralcontainers",
         .admit_later = final_account,
         .at_end = true},
        {.name = "NodeRestriction", .admit = node_create},
        {.name = "NodeRestriction",
         .on = kUpdate,
         .part = kAnyPart,
         .admit = node_update,
         .shares_spec = true},
        {.name = "NodeRestriction", .on = kDelete, .admit = node_delete},
        {.name = "NodeRestriction",
         .of = of<api::certificates::PodCertificateRequest>(),
         .admit = check_pod_certificate_asker},
        {.name = "TaintNodesByCondition", .of = of<core::Node>(), .admit = taint_new_node},
        {.name = "AlwaysPullImages",
         .of = of<core::Pod>(),
         .on = kCreate | kUpdate,
         .admit = set_pull_always,
         .is_optional = true},
        {.name = "PodNodeSelector",
         .of = of<core::Pod>(),
         .admit = add_namespace_node_selector,
         .is_optional = true},
        {.name = "Priority", .of = of<core::Pod>(), .admit_later = priority},
        {.name = "Priority",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .admit = same_priority,
         .shares_spec = true},
        {.name = "Priority",
         .of = of<api::scheduling::PriorityClass>(),
         .on = kCreate | kUpdate,
         .admit = priority_class,
         .at_end = true},
        {.name = "DefaultTolerationSeconds",
         .of = of<core::Pod>(),
         .on = kCreate | kUpdate,
         .admit = add_default_tolerations,
         .shares_spec = true},
        {.name = "PodTolerationRestriction",
         .of = of<core::Pod>(),
         .on = kCreate | kUpdate,
         .admit = add_namespace_tolerations,
         .is_optional = true},
        {.name = "DefaultStorageClass",
         .of = of<core::PersistentVolumeClaim>(),
         .admit = set_storage_class},
        {.name = "StorageObjectInUseProtection",
         .of = of<core::PersistentVolumeClaim>(),
         .admit = protect_in_use},
        {.name = "StorageObjectInUseProtection",
         .of = of<core::PersistentVolume>(),
         .admit = protect_in_use},
        {.name = "StorageObjectInUseProtection",
         .of = of<api::storage::VolumeAttributesClass>(),
         .admit = protect_in_use},
        {.name = "PersistentVolumeClaimResize",
         .of = of<core::PersistentVolumeClaim>(),
         .on = kUpdate,
         .admit = check_claim_growth,
         .at_end = true},
        {.name = "RuntimeClass", .of = of<core::Pod>(), .admit_later = apply_runtime_class},
        {.name = "RuntimeClass",
         .of = of<core::Pod>(),
         .admit_later = check_overhead,
         .at_end = true},
        {.name = "CertificateApproval",
         .of = of<SigningRequest>(),
         .on = kUpdate,
         .part = "approval",
         .admit = check_approval,
         .at_end = true},
        {.name = "CertificateSigning",
         .of = of<SigningRequest>(),
         .on = kUpdate,
         .part = "status",
         .admit = check_signature,
         .at_end = true},
        {.name = "CertificateSubjectRestriction",
         .of = of<SigningRequest>(),
         .admit = check_request_subject,
         .at_end = true},
        {.name = "PodTopologyLabels", .of = of<core::Pod>(), .admit = add_topology_labels},
        {.name = "PodTopologyLabels",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .part = "binding",
         .admit = add_topology_labels},
        {.name = "DefaultIngressClass",
         .of = of<api::networking::Ingress>(),
         .admit = set_ingress_class},
        {.name = "ExtendedResourceToleration",
         .of = of<core::Pod>(),
         .on = kCreate | kUpdate,
         .admit = tolerate_extended_resources,
         .is_optional = true},
        // What follows changes nothing, and sees what all others made of the object.
        {.name = "ClusterTrustBundleAttest",
         .of = of<api::certificates::ClusterTrustBundle>(),
         .on = kCreate | kUpdate,
         .admit = check_attester,
         .at_end = true},
        {.name = "",
         .of = of<api::certificates::PodCertificateRequest>(),
         .on = kUpdate,
         .part = "status",
         .admit = check_pod_certificate_signer,
         .at_end = true},
        {.name = "",
         .of = of<api::admissionregistration::ValidatingAdmissionPolicy>(),
         .on = kCreate | kUpdate,
         .admit = check_validating_param_kind,
         .at_end = true},
        {.name = "",
         .of = of<api::admissionregistration::ValidatingAdmissionPolicyBinding>(),
         .on = kCreate | kUpdate,
         .admit_later = check_validating_param_ref,
         .at_end = true},
        {.name = "",
         .of = of<api::admissionregistration::MutatingAdmissionPolicy>(),
         .on = kCreate | kUpdate,
         .admit = check_mutating_param_kind,
         .at_end = true},
        {.name = "",
         .of = of<api::admissionregistration::MutatingAdmissionPolicyBinding>(),
         .on = kCreate | kUpdate,
         .admit_later = check_mutating_param_ref,
         .at_end = true},
        {.name = "",
         .of = of<dra::ResourceClaim>(),
         .on = kUpdate,
         .part = "status",
         .admit = check_claim_status_access,
         .at_end = true},
        {.name = "", .of = of<dra::ResourceClaim>(), .admit = check_admin_access, .at_end = true},
        {.name = "",
         .of = of<dra::ResourceClaim>(),
         .on = kUpdate,
         .part = "status",
         .admit = check_admin_access,
         .at_end = true},
        {.name = "",
         .of = of<dra::ResourceClaimTemplate>(),
         .admit = check_admin_access,
         .at_end = true},
        {.name = "NodeDeclaredFeatureValidator",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .part = "resize",
         .admit = check_declared_features,
         .at_end = true},
        {.name = "PodResizeValidator",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .part = "resize",
         .admit = check_resize_fits,
         .at_end = true},
        {.name = "",
         .on = kCreate | kUpdate,
         .part = kAnyPart,
         .admit = check_privileged_containers,
         .at_end = true},
        {.name = "",
         .of = of<core::Service>(),
         .on = kCreate | kUpdate,
         .admit = check_service_ports_are_free,
         .at_end = true},
        {.name = "", .of = of<core::Pod>(), .admit = check_host_ports_are_free, .at_end = true},
        {.name = "",
         .of = of<core::Pod>(),
         .on = kUpdate,
         .part = "binding",
         .admit = check_host_ports_are_free,
         .at_end = true},
        {.name = "AlwaysPullImages",
         .of = of<core::Pod>(),
         .on = kCreate | kUpdate,
         .admit = check_pull_always,
         .at_end = true,
         .is_optional = true},
        {.name = "PodTolerationRestriction",
         .of = of<core::Pod>(),
         .on = kCreate | kUpdate,
         .admit = check_allowed_tolerations,
         .at_end = true,
         .is_optional = true},
        {.name = "EventRateLimit",
         .of = of<core::Event>(),
         .on = kCreate | kUpdate,
         .admit = limit_event_rate,
         .at_end = true,
         .is_optional = true},
        {.name = "DenyServiceExternalIPs",
         .of = of<core::Service>(),
         .on = kCreate | kUpdate,
         .admit = deny_external_ips,
         .at_end = true,
         .is_optional = true},
        {.name = "OwnerReferencesPermissionEnforcement",
         .on = kCreate | kUpdate,
         .part = kAnyPart,
         .admit = check_owner_rights,
         .at_end = true,
         .is_optional = true},
        {.name = "PodSecurity",
         .of = of<core::Namespace>(),
         .admit = check_new_security_labels,
         .at_end = true},
        {.name = "PodSecurity",
         .of = of<core::Namespace>(),
         .on = kUpdate,
         .admit_later = check_security_labels,
         .at_end = true},
        {.name = "PodSecurity",
         .of = of<core::Pod>(),
         .on = kCreate | kUpdate,
         .part = kAnyPart,
         .admit = check_pod_security,
         .at_end = true},
        {.name = "PodSecurity",
         .on = kCreate | kUpdate,
         .admit = warn_of_pod_security,
         .at_end = true},
        {.name = "PodNodeSelector",
         .of = of<core::Pod>(),
         .admit = check_namespace_node_selector,
         .at_end = true,
         .is_optional = true},
        {.name = "ResourceQuota",
         .on = kCreate | kUpdate,
         .part = kAnyPart,
         .admit_later = charge_quotas,
         .at_end = true},
    };
}

}  // namespace

const std::vector<Plugin>& all_plugins() {
    static const std::vector<Plugin> all = make();
    return all;
}

bool Plugin::looks_at(const AdmittedWrite& write) const {
    const unsigned now = !write.object ? kDelete : !write.old ? kCreate : kUpdate;
    return (on & now) != 0 && (part == kAnyPart || part == write.subresource);
}

const AdmissionConfig& Admitting::config() const {
    return *registry.admission().config;
}

base::Error Admitting::refuse(std::string_view why) const {
    return api::forbidden(resource.qualified(), name_in_errors(subject()), why);
}

void Admitting::warn(std::string text) const {
    if (context.warnings == nullptr) return;
    auto& told = *context.warnings;
    if (std::ranges::find(told, text) == told.end()) told.push_back(std::move(text));
}

}  // namespace apiserver
