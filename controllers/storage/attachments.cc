#include "controllers/storage/attachments.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/conditions.h"
#include "api/csi_migration.h"
#include "base/bytes.h"
#include "base/planted_cluster.h"
#include "base/sha256.h"

namespace controllers {
namespace {

constexpr const char* kManaged = "volumes.kubernetes.io/controller-managed-attach-detach";
constexpr const char* kOutOfService = "node.kubernetes.io/out-of-service";
constexpr std::string_view kCsiPrefix = "kubernetes.io/csi/";
constexpr std::string_view kIscsiPrefix = "kubernetes.io/iscsi/";
constexpr std::string_view kFcPrefix = "kubernetes.io/fc/";

// `Source` is a PV's or a pod's. "" unless it is iSCSI or Fibre Channel.
template <class Source>
std::string unique_san_name(const Source& source) {
    const auto& iscsi = source.iscsi();
    const auto& fc = source.fc();
    if (source.has_iscsi())
        return fmt::format("{}{}:{}:{}", kIscsiPrefix, iscsi.targetportal(), iscsi.iqn(),
                           iscsi.lun());
    if (!fc.targetwwns().empty() && fc.has_lun())
        return fmt::format("{}[{}]:{}", kFcPrefix, fmt::join(fc.targetwwns(), " "), fc.lun());
    if (!fc.wwids().empty()) return fmt::format("{}[{}]", kFcPrefix, fmt::join(fc.wwids(), " "));
    return "";
}

std::optional<Attachable> attachable_with(const api::core::PersistentVolumeSpec& spec,
                                          std::string san_name) {
    Attachable out;
    out.unique_name = san_name.empty() ? unique_csi_name(spec) : std::move(san_name);
    if (out.unique_name.empty()) return std::nullopt;
    out.driver = spec.persistentvolumesource().csi().driver();
    out.handle = spec.persistentvolumesource().csi().volumehandle();
    out.is_shared = spec.accessmodes().empty() ||
                    std::ranges::any_of(spec.accessmodes(), [](const std::string& mode) {
                        return mode == "ReadWriteMany" || mode == "ReadOnlyMany";
                    });
    return out;
}

}  // namespace

std::optional<Attachable> attachable_of(const api::core::PersistentVolume& volume) {
    const auto translated = api::translate_to_csi(volume);
    if (PLANTED("in-tree-volume-ignored") && translated) return std::nullopt;
    auto out = attachable_with(translated ? *translated : volume.spec(),
                               unique_san_name(volume.spec().persistentvolumesource()));
    if (!out) return out;
    out->name = volume.metadata().name();
    out->source.set_persistentvolumename(out->name);
    return out;
}

std::optional<Attachable> attachable_of(const api::core::Volume& inline_volume,
                                        const std::string& namespace_name) {
    const auto spec = api::translate_to_csi(inline_volume, namespace_name)
                          .value_or(api::core::PersistentVolumeSpec());
    auto out = attachable_with(spec, unique_san_name(inline_volume.volumesource()));
    if (!out) return out;
    out->name = inline_volume.name();
    *out->source.mutable_inlinevolumespec() = spec;
    return out;
}

std::string unique_csi_name(const api::core::PersistentVolumeSpec& spec) {
    const auto& source = spec.persistentvolumesource();
    if (!source.has_csi()) return "";
    return fmt::format("{}{}^{}", kCsiPrefix, source.csi().driver(), source.csi().volumehandle());
}

bool is_csi_name(std::string_view unique_name) {
    return unique_name.starts_with(kCsiPrefix);
}

bool is_san_name(std::string_view unique_name) {
    return unique_name.starts_with(kIscsiPrefix) || unique_name.starts_with(kFcPrefix);
}

std::string attachment_name(const std::string& unique_name, const std::string& node) {
    const auto mark = unique_name.find('^');
    if (!is_csi_name(unique_name) || mark == unique_name.npos) return "";
    const std::string driver = unique_name.substr(kCsiPrefix.size(), mark - kCsiPrefix.size());
    return "csi-" + base::hex_encode(base::sha256(unique_name.substr(mark + 1) + driver + node));
}

std::shared_ptr<Attachment> attachment_of(const Attachable& volume, const std::string& node) {
    CHECK(!volume.driver.empty());
    auto out = std::make_shared<Attachment>();
    out->mutable_metadata()->set_name(attachment_name(volume.unique_name, node));
    out->mutable_spec()->set_attacher(volume.driver);
    out->mutable_spec()->set_nodename(node);
    *out->mutable_spec()->mutable_source() = volume.source;
    return out;
}

bool is_managed(const api::core::Node& node) {
    return node.metadata().annotations().contains(kManaged);
}

bool needs_volumes(const api::core::Pod& pod) {
    if (api::is_terminal(pod)) return false;
    const auto any_runs = [](const auto& containers) {
        return std::ranges::any_of(containers, [](const auto& container) {
            return !container.state().has_terminated() && !container.state().has_waiting();
        });
    };
    return !api::is_deleting(pod) || any_runs(pod.status().containerstatuses()) ||
           any_runs(pod.status().initcontainerstatuses()) ||
           any_runs(pod.status().ephemeralcontainerstatuses());
}

std::string multi_attach_error(const std::string& volume, const std::string& namespace_name,
                               const std::vector<PodPtr>& others) {
    std::vector<std::string> known;
    for (const auto& pod : others)
        if (pod->metadata().namespace_() == namespace_name) known.push_back(pod->metadata().name());
    const std::size_t unknown = others.size() - known.size();
    std::string why =
        "Volume is already exclusively attached to one node, waiting on detach before it can be "
        "attached to another node";
    if (!known.empty())
        why = fmt::format("Volume is already used by pod(s) {}", fmt::join(known, ", "));
    if (!known.empty() && unknown > 0)
        why += fmt::format(" and {} pod(s) in different namespaces", unknown);
    if (known.empty() && unknown > 0)
        why = fmt::format("Volume is already used by {} pod(s) in different namespaces", unknown);
    return fmt::format("Waiting for detach for volume \"{}\" {}", volume, why);
}

Detach when_to_detach(const api::core::Node* node, const std::string& unique_name,
                      std::chrono::nanoseconds unneeded_for) {
    if (node != nullptr) {
        if (std::ranges::any_of(node->spec().taints(),
                                [](const auto& taint) { return taint.key() == kOutOfService; }))
            return Detach::kForce;
        if (std::ranges::count(node->status().volumesinuse(), unique_name) == 0)
            return Detach::kNow;
        if (api::is_condition_true(node->status().conditions(), "Ready"))
            return Detach::kWhenUnmounted;
    }
    // The node may still write to the volume, but its pods are needed elsewhere.
    return unneeded_for >= kMaxUnmountWait ? Detach::kForce : Detach::kAfterTimeout;
}

}  // namespace controllers
