// The core group: its smaller kinds. The others have a file each (core.h).

#include "api/kinds/core/core.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/selector.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/pod_spec.h"
#include "api/kinds/core/pod_warnings.h"
#include "api/kinds/groups.h"
#include "api/kinds/core/workloads.h"

namespace kinds {

namespace core = api::core;

namespace {

// --- namespaces

void name_in_labels(core::Namespace* ns) {
    (*ns->mutable_metadata()->mutable_labels())["kubernetes.io/metadata.name"] =
        ns->metadata().name();
}

void prepare_namespace(core::Namespace* ns) {
    ns->mutable_status()->set_phase("Active");
    // Its deletion waits for the namespace controller to empty it.
    auto* finalizers = ns->mutable_spec()->mutable_finalizers();
    if (std::find(finalizers->begin(), finalizers->end(), "kubernetes") == finalizers->end())
        *finalizers->Add() = "kubernetes";
    name_in_labels(ns);
}

void prepare_namespace_update(core::Namespace* ns, const core::Namespace& old,
                              std::string_view subresource) {
    // Only /finalize takes a finalizer of the spec away.
    if (subresource == "finalize")
        *ns->mutable_status() = old.status();
    else
        *ns->mutable_spec() = old.spec();
    name_in_labels(ns);
}

void prepare_namespace_delete(core::Namespace* ns) {
    ns->mutable_status()->set_phase("Terminating");
    ns->mutable_metadata()->clear_deletiongraceperiodseconds();
}

bool has_spec_finalizers(const api::Message& ns) {
    return !api::as<core::Namespace>(ns).spec().finalizers().empty();
}

void check_finalizer(const std::string& name, const Place& at) {
    at.obeys(name, api::bad_qualified_name);
    if (name.find('/') == name.npos && name != "kubernetes" && name != "orphan" &&
        name != "foregroundDeletion")
        at.invalid(name, "name is neither a standard finalizer name nor is it fully qualified");
}

void check_new_namespace(const core::Namespace& ns, const Place& at) {
    for (const auto& name : ns.spec().finalizers())
        check_finalizer(name, at / "spec" / "finalizers");
}

void check_finalize(const core::Namespace& ns, const core::Namespace& /*old*/,
                    std::string_view /*subresource*/, const Place& at) {
    for (int i = 0; i < ns.spec().finalizers_size(); ++i)
        check_finalizer(ns.spec().finalizers(i), (at / "spec" / "finalizers")[i]);
}

void check_namespace_status(const core::Namespace& ns, const core::Namespace& /*old*/,
                            const Place& at) {
    const std::string& phase = ns.status().phase();
    const Place place = at / "status" / "Phase";
    if (!ns.metadata().has_deletiontimestamp() && phase != "Active")
        place.invalid(phase, "may only be 'Active' if `deletionTimestamp` is empty");
    if (ns.metadata().has_deletiontimestamp() && phase != "Terminating")
        place.invalid(phase, "may only be 'Terminating' if `deletionTimestamp` is not empty");
}

// --- replication controllers

void check_controller(const core::ReplicationController& controller, const Place& root) {
    const auto& spec = controller.spec();
    const Place at = root / "spec";
    (at / "minReadySeconds").is_not_negative(spec.minreadyseconds());
    if (spec.selector().empty()) (at / "selector").required();
    (at / "replicas").is_not_negative(spec.replicas());
    if (!spec.has_template_()) return (at / "template").required();
    const auto& labels = spec.template_().metadata().labels();
    check_selected_labels(api::LabelSelector::from_set(spec.selector()).matches(labels), labels,
                          at);
    check_endless(spec.template_(), at / "template", "ReplicationController");
}

void check_controller_status(const core::ReplicationController& now,
                             const core::ReplicationController& /*old*/, const Place& root) {
    const auto& status = now.status();
    const Place at = root / "status";
    (at / "replicas").is_not_negative(status.replicas());
    (at / "fullyLabeledReplicas").is_not_negative(status.fullylabeledreplicas());
    (at / "readyReplicas").is_not_negative(status.readyreplicas());
    (at / "availableReplicas").is_not_negative(status.availablereplicas());
    (at / "observedGeneration").is_not_negative(status.observedgeneration());
    const auto is_at_most = [&](std::int32_t value, std::int32_t most, const char* field,
                                const char* detail) {
        if (value > most) (at / field).invalid_number(value, detail);
    };
    constexpr const char* kOverall = "cannot be greater than status.replicas";
    is_at_most(status.fullylabeledreplicas(), status.replicas(), "fullyLabeledReplicas", kOverall);
    is_at_most(status.readyreplicas(), status.replicas(), "readyReplicas", kOverall);
    is_at_most(status.availablereplicas(), status.replicas(), "availableReplicas", kOverall);
    is_at_most(status.availablereplicas(), status.readyreplicas(), "availableReplicas",
               "cannot be greater than readyReplicas");
}

// --- others

void check_pod_template(const core::PodTemplate& object, const Place& at) {
    check_template(object.template_(), at / "template");
}

// Of the secrets that it may use, only the names mean anything.
void prepare_account(core::ServiceAccount* account) {
    for (auto& secret : *account->mutable_secrets()) {
        core::ObjectReference named;
        if (secret.has_name()) named.set_name(secret.name());
        secret = named;
    }
}

void prepare_account_update(core::ServiceAccount* account, const core::ServiceAccount& /*old*/,
                            std::string_view subresource) {
    if (subresource.empty()) prepare_account(account);
}

Warnings account_warnings(const core::ServiceAccount& account, const core::ServiceAccount* old) {
    constexpr const char* kKey = "kubernetes.io/enforce-mountable-secrets";
    if (!account.metadata().annotations().contains(kKey) ||
        (old != nullptr && old->metadata().annotations().contains(kKey)))
        return {};
    return {
        fmt::format("metadata.annotations[{}]: deprecated in v1.32+; prefer separate namespaces "
                    "to isolate access to mounted secrets",
                    kKey)};
}

Cells controller_cells(const api::core::ReplicationController& rc, const CellContext& c) {
    return {rc.metadata().name(),
            rc.spec().replicas(),
            rc.status().replicas(),
            rc.status().readyreplicas(),
            age_of(rc, c),
            container_names(rc.spec().template_().spec()),
            container_images(rc.spec().template_().spec()),
            selector_text(rc.spec().selector())};
}

Cells namespace_cells(const api::core::Namespace& object, const CellContext& c) {
    return {object.metadata().name(), object.status().phase(), age_of(object, c)};
}

Warnings pod_template_warnings(const core::PodTemplate& now, const core::PodTemplate* old) {
    if (old != nullptr && now.metadata().generation() == old->metadata().generation()) return {};
    return template_warnings(now.template_(), "template");
}

Cells pod_template_cells(const api::core::PodTemplate& object, const CellContext&) {
    const auto& t = object.template_();
    return {object.metadata().name(), container_names(t.spec()), container_images(t.spec()),
            selector_text(t.metadata().labels())};
}

Cells component_cells(const api::core::ComponentStatus& object, const CellContext&) {
    std::string status = "Unknown";
    std::string message;
    std::string error;
    for (const auto& c : object.conditions()) {
        if (c.type() != "Healthy") continue;
        status = c.status() == "True" ? "Healthy" : "Unhealthy";
        message = c.message();
        error = c.error();
    }
    return {object.metadata().name(), status, message, error};
}

void complete_controller(api::core::ReplicationController* rc) {
    if (!rc->spec().has_template_()) return;
    const auto& labels = rc->spec().template_().metadata().labels();
    if (labels.empty()) return;
    if (rc->spec().selector().empty()) *rc->mutable_spec()->mutable_selector() = labels;
    if (rc->metadata().labels().empty()) *rc->mutable_metadata()->mutable_labels() = labels;
}

void complete_namespace(api::core::Namespace* object) {
    auto* meta = object->mutable_metadata();
    if (!meta->name().empty())
        (*meta->mutable_labels())["kubernetes.io/metadata.name"] = meta->name();
}

}  // namespace

Rows core_kinds() {
    return {
        {"bindings", binding_rules()},
        {"componentstatuses", {.facts = {.is_computed = true}, .cells = typed<component_cells>}},
        {"configmaps", config_map_rules()},
        {"endpoints", endpoints_rules()},
        {"events", event_rules()},
        {"limitranges", limit_range_rules()},
        {"namespaces",
         {.facts = {.is_own_namespace = true, .bad_name = api::bad_dns1123_label},
          .prepare = typed<prepare_namespace>,
          .prepare_update = typed<prepare_namespace_update>,
          .prepare_delete = typed<prepare_namespace_delete>,
          .delays_deletion = has_spec_finalizers,
          .check_new = typed<check_new_namespace>,
          .check_status = typed<check_namespace_status>,
          .check_part = typed<check_finalize>,
          .defaults = {.constants = {{"core.v1.NamespaceStatus", "phase", "Active"}},
                       .completions = {{"core.v1.Namespace", typed<complete_namespace>}}},
          .cells = typed<namespace_cells>}},
        {"nodes", node_rules()},
        {"persistentvolumeclaims", claim_rules()},
        {"persistentvolumes", volume_rules()},
        {"pods", pod_rules()},
        {"podtemplates",
         {.facts = {.generation = true, .returns_deleted = true},
          .check = typed<check_pod_template>,
          .warnings = typed<pod_template_warnings>,
          .cells = typed<pod_template_cells>}},
        {"replicationcontrollers",
         {.facts = {.generation = true, .orphans_dependents = true},
          .check = typed<check_controller>,
          .check_status = typed<check_controller_status>,
          .warnings = typed<warn_of_name_and_template<core::ReplicationController>>,
          .defaults = {.constants = {{"core.v1.ReplicationControllerSpec", "replicas", "1"}},
                       .completions = {{"core.v1.ReplicationController",
                                        typed<complete_controller>}}},
          .cells = typed<controller_cells>}},
        {"resourcequotas", quota_rules()},
        {"secrets", secret_rules()},
        {"serviceaccounts",
         {.facts = {.returns_deleted = true},
          .prepare = typed<prepare_account>,
          .prepare_update = typed<prepare_account_update>,
          .warnings = typed<account_warnings>,
          .cells = typed<named_cells<core::ServiceAccount>>}},
        {"services", service_rules()}};
}

}  // namespace kinds
