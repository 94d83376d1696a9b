#include "api/kinds/core/pod_defaults.h"

#include <algorithm>

#include "api/pod.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/quantity.h"
#include "api/release.h"
#include "api/kinds/built_in.h"

namespace kinds {

namespace core = api::core;

namespace {

// Whether an image is named without a tag and a digest, or by "latest".
bool is_latest(std::string_view image) {
    // Text that names no image has no tag.
    if (image.empty() || image.find(' ') != std::string_view::npos) return false;
    if (const auto at = image.find('@'); at != std::string_view::npos)
        return image.substr(0, at).ends_with(":latest");
    const auto slash = image.rfind('/');
    const auto colon = image.rfind(':');
    const bool tagged =
        colon != std::string_view::npos && (slash == std::string_view::npos || colon > slash);
    return !tagged || image.substr(colon + 1) == "latest";
}

const char* pull_policy(const std::string& image) {
    return is_latest(image) ? "Always" : "IfNotPresent";
}

template <class C>
void complete_container(C* c) {
    if (c->imagepullpolicy().empty()) c->set_imagepullpolicy(pull_policy(c->image()));
}

// The older of the two names says the same, whichever the client has set.
void complete_account(core::PodSpec* spec) {
    if (spec->serviceaccountname().empty() && !spec->serviceaccount().empty())
        spec->set_serviceaccountname(spec->serviceaccount());
    if (!spec->serviceaccountname().empty()) spec->set_serviceaccount(spec->serviceaccountname());
}

void complete_ephemeral(core::EphemeralContainer* c) {
    c->mutable_ephemeralcontainercommon();
}

// Where the two fields differ, the older one counts.
void complete_addresses(core::PodStatus* status) {
    if (status->podip().empty() && !status->podips().empty())
        status->set_podip(status->podips(0).ip());
    if (!status->podip().empty() &&
        (status->podips().empty() || status->podips(0).ip() != status->podip())) {
        status->clear_podips();
        status->add_podips()->set_ip(status->podip());
    }
}

void complete_volume(core::Volume* v) {
    auto* source = v->mutable_volumesource();
    if (source->ByteSizeLong() == 0) source->mutable_emptydir();
    if (source->has_image() && source->image().pullpolicy().empty() &&
        api::is_enabled("ImageVolume"))
        source->mutable_image()->set_pullpolicy(pull_policy(source->image().reference()));
}

bool is_pod_level(const std::string& name) {
    return name == "cpu" || name == "memory" || name.starts_with("hugepages-");
}

template <class Containers>
void limits_are_requests(Containers* containers) {
    for (auto& c : *containers)
        if (!c.resources().limits().empty())
            c.mutable_resources()->mutable_requests()->insert(c.resources().limits().begin(),
                                                              c.resources().limits().end());
}

template <class Containers>
void host_ports(Containers* containers) {
    for (auto& c : *containers)
        for (auto& port : *c.mutable_ports())
            if (port.hostport() == 0) port.set_hostport(port.containerport());
}

void complete_pod(core::Pod* object) {
    auto* spec = object->mutable_spec();
    limits_are_requests(spec->mutable_containers());
    limits_are_requests(spec->mutable_initcontainers());
    if (!api::is_enabled("PodLevelResourcesFixDefaulting")) complete_pod_level_resources(spec);
    if (!spec->has_enableservicelinks()) spec->set_enableservicelinks(true);
    if (spec->hostnetwork()) {
        host_ports(spec->mutable_containers());
        host_ports(spec->mutable_initcontainers());
    }
}

}  // namespace

void complete_pod_level_resources(core::PodSpec* spec) {
    if (spec->resources().limits().empty() && spec->resources().requests().empty()) return;
    auto& limits = *spec->mutable_resources()->mutable_limits();
    auto& requests = *spec->mutable_resources()->mutable_requests();
    const api::ResourceTotals container_limits = api::container_limits(*spec);
    // Huge pages cannot be overcommitted, so their request follows their limit.
    for (const auto& [name, amount] : container_limits)
        if (name.starts_with("hugepages-") && !requests.contains(name))
            limits.insert({name, amount.to_message()});
    const bool is_fixed = api::is_enabled("PodLevelResourcesFixDefaulting");
    if (!is_fixed && limits.empty()) return;
    for (const auto& [name, amount] : api::container_requests(*spec))
        if (name == "cpu" || name == "memory") requests.insert({name, amount.to_message()});
    for (const auto& [name, amount] : limits)
        if (is_pod_level(name)) requests.insert({name, amount});
    if (!is_fixed) return;
    for (const auto& [name, amount] : container_limits) {
        if (!is_pod_level(name) || !requests.contains(name)) continue;
        const auto has_limit = [&](const auto& c) { return c.resources().limits().contains(name); };
        // One container without a limit leaves the pod without one.
        if (std::ranges::all_of(spec->containers(), has_limit) &&
            std::ranges::all_of(spec->initcontainers(), has_limit) &&
            spec->ephemeralcontainers().empty())
            limits.insert(
                {name, std::max(amount, api::Quantity::from(requests.at(name))).to_message()});
    }
}

Defaults pod_defaults() {
    return {.constants = {{"core.v1.PodSpec", "dnsPolicy", "ClusterFirst"},
                          {"core.v1.PodSpec", "restartPolicy", "Always"},
                          {"core.v1.PodSpec", "securityContext", "{}"},
                          {"core.v1.PodSpec", "terminationGracePeriodSeconds", "30"},
                          {"core.v1.PodSpec", "schedulerName", "default-scheduler"},
                          {"core.v1.Container", "terminationMessagePath", "/dev/termination-log"},
                          {"core.v1.Container", "terminationMessagePolicy", "File"},
                          {"core.v1.EphemeralContainerCommon", "terminationMessagePath",
                           "/dev/termination-log"},
                          {"core.v1.EphemeralContainerCommon", "terminationMessagePolicy", "File"},
                          {"core.v1.ContainerPort", "protocol", "TCP"},
                          {"core.v1.Probe", "timeoutSeconds", "1"},
                          {"core.v1.Probe", "periodSeconds", "10"},
                          {"core.v1.Probe", "successThreshold", "1"},
                          {"core.v1.Probe", "failureThreshold", "3"},
                          {"core.v1.GRPCAction", "service", ""},
                          {"core.v1.HTTPGetAction", "path", "/"},
                          {"core.v1.HTTPGetAction", "scheme", "HTTP"},
                          {"core.v1.ObjectFieldSelector", "apiVersion", "v1"},
                          {"core.v1.FileKeySelector", "optional", "false"},
                          {"core.v1.SecretVolumeSource", "defaultMode", "420"},
                          {"core.v1.ConfigMapVolumeSource", "defaultMode", "420"},
                          {"core.v1.DownwardAPIVolumeSource", "defaultMode", "420"},
                          {"core.v1.ProjectedVolumeSource", "defaultMode", "420"},
                          {"core.v1.ServiceAccountTokenProjection", "expirationSeconds", "3600"},
                          {"core.v1.HostPathVolumeSource", "type", ""},
                          {"core.v1.AzureDiskVolumeSource", "cachingMode", "ReadWrite"},
                          {"core.v1.AzureDiskVolumeSource", "fsType", "ext4"},
                          {"core.v1.AzureDiskVolumeSource", "readOnly", "false"},
                          {"core.v1.AzureDiskVolumeSource", "kind", "Shared"},
                          {"core.v1.ISCSIVolumeSource", "iscsiInterface", "default"},
                          {"core.v1.RBDVolumeSource", "pool", "rbd"},
                          {"core.v1.RBDVolumeSource", "user", "admin"},
                          {"core.v1.RBDVolumeSource", "keyring", "/etc/ceph/keyring"},
                          {"core.v1.ScaleIOVolumeSource", "storageMode", "ThinProvisioned"},
                          {"core.v1.ScaleIOVolumeSource", "fsType", "xfs"}},
            .completions = {{"core.v1.Container", typed<complete_container<core::Container>>},
                            {"core.v1.EphemeralContainerCommon",
                             typed<complete_container<core::EphemeralContainerCommon>>},
                            {"core.v1.EphemeralContainer", typed<complete_ephemeral>},
                            {"core.v1.PodSpec", typed<complete_account>},
                            {"core.v1.PodStatus", typed<complete_addresses>},
                            {"core.v1.Volume", typed<complete_volume>},
                            {"core.v1.Pod", typed<complete_pod>}}};
}

}  // namespace kinds
