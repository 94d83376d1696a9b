#pragma once
// Plugin: a part of admission: what the cluster itself adds to writes, or has against them. Each
// has a file; plugins.cc says which there are, in which order. API loop.

#include <string_view>
#include <vector>

#include "apiserver/admission/config.h"
#include "apiserver/admission/write.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

// A write on its way, to those who look at it.
struct Admitting {
    Registry& registry;
    const api::ResourceInfo& resource;  // as it is stored
    const AdmittedWrite& write;
    const WriteContext& context;
    AccessChecks& access;  // a plugin that uses it may be run again

    const AdmissionConfig& config() const;
    CacheSet& caches() const { return registry.caches(); }
    // The object: of a deletion, the one that goes.
    const api::Message& subject() const { return write.object ? *write.object : *write.old; }
    template <class T>
    T* object_as() const {
        return static_cast<T*>(write.object.get());
    }
    // Null when it is new.
    template <class T>
    const T* old_as() const {
        return static_cast<const T*>(write.old.get());
    }
    base::Error refuse(std::string_view why) const;
    void warn(std::string text) const;
};

struct Plugin {
    static constexpr unsigned kCreate = 1, kUpdate = 2, kDelete = 4;
    static constexpr std::string_view kAnyPart = "*";

    // Upstream's; "": it has none there, and nothing works without it.
    std::string_view name;
    // What it looks at: objects of this type (null: of all), at these operations, through this
    // subresource.
    const google::protobuf::Descriptor* of = nullptr;
    unsigned on = kCreate;
    std::string_view part = "";
    // One of the two. They may change the object, and are asked again when somebody else did after
    // them.
    base::Status (*admit)(const Admitting& write) = nullptr;
    base::Task<void> (*admit_later)(Admitting write) = nullptr;
    // Asked at the end, of a valid object that does not change any more.
    bool at_end = false;
    // Off unless --enable-admission-plugins names it.
    bool is_optional = false;
    // It calls AdmittedWrite::unshare_spec() itself before it changes an unchanged spec, if it ever
    // does. Every other mutating plugin gets a copy.
    bool shares_spec = false;

    // By operation and subresource; the caller has matched `of`.
    bool looks_at(const AdmittedWrite& write) const;
};

// In the order in which they are asked.
const std::vector<Plugin>& all_plugins();

// --- what the rows of plugins.cc call

base::Task<void> check_namespace(Admitting write);
base::Status check_immortal(const Admitting& write);
base::Status add_default_tolerations(const Admitting& write);
base::Status add_topology_labels(const Admitting& write);
base::Status taint_new_node(const Admitting& write);
base::Status set_storage_class(const Admitting& write);
base::Status set_ingress_class(const Admitting& write);
base::Status protect_in_use(const Admitting& write);
base::Status check_claim_growth(const Admitting& write);
base::Task<void> apply_runtime_class(Admitting write);
base::Task<void> check_overhead(Admitting write);
base::Status check_new_security_labels(const Admitting& write);
base::Task<void> check_security_labels(Admitting write);
base::Status check_pod_security(const Admitting& write);
base::Status warn_of_pod_security(const Admitting& write);
base::Status check_admin_access(const Admitting& write);
base::Status check_claim_status_access(const Admitting& write);
base::Status check_validating_param_kind(const Admitting& write);
base::Status check_mutating_param_kind(const Admitting& write);
base::Task<void> check_validating_param_ref(Admitting write);
base::Task<void> check_mutating_param_ref(Admitting write);
base::Status date_conditions(const Admitting& write);
base::Status date_phase(const Admitting& write);
base::Status date_slice_taints(const Admitting& write);
base::Status date_rule_taint(const Admitting& write);
base::Status sign_request(const Admitting& write);
base::Status check_request_subject(const Admitting& write);
base::Status check_approval(const Admitting& write);
base::Status check_signature(const Admitting& write);
base::Status check_attester(const Admitting& write);
base::Status check_pod_certificate_asker(const Admitting& write);
base::Status check_pod_certificate_signer(const Admitting& write);
base::Status check_declared_features(const Admitting& write);
base::Status check_resize_fits(const Admitting& write);
base::Status set_pull_always(const Admitting& write);
base::Status check_pull_always(const Admitting& write);
base::Status limit_event_rate(const Admitting& write);
base::Status check_privileged_containers(const Admitting& write);
base::Status deny_external_ips(const Admitting& write);
base::Status check_service_ports_are_free(const Admitting& write);
base::Status check_host_ports_are_free(const Admitting& write);
base::Status tolerate_extended_resources(const Admitting& write);
base::Status add_namespace_node_selector(const Admitting& write);
base::Status check_namespace_node_selector(const Admitting& write);
base::Status add_namespace_tolerations(const Admitting& write);
base::Status check_allowed_tolerations(const Admitting& write);
base::Status check_owner_rights(const Admitting& write);
base::Task<void> charge_quotas(Admitting write);

}  // namespace apiserver
