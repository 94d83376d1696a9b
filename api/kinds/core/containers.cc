#include "api/kinds/core/containers.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/release.h"
#include "api/ungated.h"
#include "api/kinds/core/environment.h"
#include "api/kinds/core/probes.h"
#include "api/kinds/core/resources.h"
#include "api/kinds/core/security.h"
#include "api/kinds/shared.h"
#include "base/ascii.h"

namespace kinds {

namespace core = api::core;

namespace {

bool is_padded(std::string_view text) {
    return base::trim(text).size() != text.size();
}

// --- ports

template <class Ports>
void check_ports(const Ports& ports, const Place& at) {
    std::set<std::string_view> names;
    for (int i = 0; i < ports.size(); ++i) {
        const auto& port = ports[i];
        const Place one = at[i];
        if (!port.name().empty() && (one / "name").obeys(port.name(), api::bad_port_name) &&
            !names.insert(port.name()).second)
            (one / "name").duplicate(port.name());
        if (port.containerport() == 0)
            (one / "containerPort").required();
        else
            (one / "containerPort").is_port(port.containerport());
        if (port.hostport() != 0) (one / "hostPort").is_port(port.hostport());
        (one / "protocol").needs_one_of(port.protocol(), {"SCTP", "TCP", "UDP"});
    }
}

// A port of the node is for one of them.
template <class Ports>
void check_host_ports(const Ports& ports, const Place& at, std::set<std::string>* taken) {
    for (int i = 0; i < ports.size(); ++i) {
        const auto& port = ports[i];
        if (port.hostport() == 0) continue;
        const std::string text =
            fmt::format("{}/{}/{}", port.protocol(), port.hostip(), port.hostport());
        if (!taken->insert(text).second) (at[i] / "hostPort").duplicate(text);
    }
}

// --- volumes in it

template <class Container>
void check_mount(const core::VolumeMount& mount, const Container& c, const Place& at,
                 const Place& all) {
    if (!mount.subpath().empty()) (all / "subPath").obeys(mount.subpath(), bad_local_path);
    if (!mount.subpathexpr().empty()) {
        if (!mount.subpath().empty())
            (at / "subPathExpr")
                .invalid(mount.subpathexpr(), "subPathExpr and subPath are mutually exclusive");
        (all / "subPathExpr").obeys(mount.subpathexpr(), bad_local_path);
    }
    if (mount.has_mountpropagation()) {
        const Place place = all / "mountPropagation";
        if (mount.mountpropagation() == "Bidirectional" && !c.securitycontext().privileged())
            place.forbidden(
                "Bidirectional mount propagation is available only to privileged containers");
        place.is_one_of(mount.mountpropagation(), {"Bidirectional", "HostToContainer", "None"});
    }
    if (mount.has_recursivereadonly()) {
        const Place place = all / "recursiveReadOnly";
        if (!place.is_one_of(mount.recursivereadonly(), {"Disabled", "Enabled", "IfPossible"}) ||
            mount.recursivereadonly() == "Disabled")
            return;
        if (!mount.readonly()) place.forbidden("may only be specified when readOnly is true");
        if (mount.has_mountpropagation() && mount.mountpropagation() != "None")
            place.forbidden("may only be specified when mountPropagation is None or not specified");
    }
}

template <class Container>
void check_volumes(const Container& c, const Place& at, const CheckedPod& pod) {
    std::set<std::string_view> device_names, device_paths, paths;
    for (const auto& device : c.volumedevices()) {
        device_names.insert(device.name());
        device_paths.insert(device.devicepath());
    }
    const Place mounts = at / "volumeMounts";
    std::set<std::string_view> mounted;
    for (int i = 0; i < c.volumemounts_size(); ++i) {
        const auto& mount = c.volumemounts(i);
        const Place one = mounts[i];
        mounted.insert(mount.name());
        if (mount.name().empty()) (one / "name").required();
        if (!pod.volumes.contains(mount.name())) (one / "name").not_found(mount.name());
        if (mount.mountpath().empty()) (one / "mountPath").required();
        if (!paths.insert(mount.mountpath()).second)
            (one / "mountPath").invalid(mount.mountpath(), "must be unique");
        if (device_names.contains(mount.name()))
            (one / "name").invalid(mount.name(), "must not already exist in volumeDevices");
        if (device_paths.contains(mount.mountpath()))
            (one / "mountPath")
                .invalid(mount.mountpath(), "must not already exist as a path in volumeDevices");
        check_mount(mount, c, one, mounts);
    }
    device_names.clear(), device_paths.clear();
    for (int i = 0; i < c.volumedevices_size(); ++i) {
        const auto& device = c.volumedevices(i);
        const Place one = (at / "volumeDevices")[i];
        if (device.name().empty()) (one / "name").required();
        if (!device_names.insert(device.name()).second)
            (one / "name").invalid(device.name(), "must be unique");
        const auto volume = pod.volumes.find(device.name());
        if (volume == pod.volumes.end())
            (one / "name").not_found(device.name());
        else if (volume->second != nullptr && !volume->second->has_persistentvolumeclaim() &&
                 !volume->second->has_ephemeral())
            (one / "name")
                .invalid(device.name(),
                         "can only use volume source type of PersistentVolumeClaim or Ephemeral "
                         "for block mode");
        if (device.devicepath().empty())
            (one / "devicePath").required();
        else if (!device_paths.insert(device.devicepath()).second)
            (one / "devicePath").invalid(device.devicepath(), "must be unique");
        else if (!bad_back_steps(device.devicepath()).empty())
            (one / "devicePath").invalid(device.devicepath(), "can not contain backsteps ('..')");
        if (mounted.contains(device.name()))
            (one / "name").invalid(device.name(), "must not already exist in volumeMounts");
        if (paths.contains(device.devicepath()))
            (one / "devicePath")
                .invalid(device.devicepath(), "must not already exist as a path in volumeMounts");
    }
}

// --- restarts

void check_restarts(const core::Container& c, const Place& at) {
    const Place rules = at / "restartPolicyRules";
    if (!c.restartpolicyrules().empty() && !c.has_restartpolicy())
        (at / "restartPolicy").required("must specify restartPolicy when restart rules are used");
    if (c.has_restartpolicy())
        (at / "restartPolicy").is_one_of(c.restartpolicy(), {"Always", "Never", "OnFailure"});
    constexpr std::size_t kMostRules = 20, kMostCodes = 255;
    const auto count = static_cast<std::size_t>(c.restartpolicyrules_size());
    if (count > kMostRules) rules.too_many(count, kMostRules);
    for (int i = 0; i < c.restartpolicyrules_size(); ++i) {
        const auto& rule = c.restartpolicyrules(i);
        if (api::is_enabled("RestartAllContainersOnContainerExits"))
            (rules[i] / "action").is_one_of(rule.action(), {"Restart", "RestartAllContainers"});
        else
            (rules[i] / "action").is_one_of(rule.action(), {"Restart"});
        const Place codes = rules[i] / "exitCodes";
        if (!rule.has_exitcodes()) {
            codes.required("must be specified");
            continue;
        }
        (codes / "operator").is_one_of(rule.exitcodes().operator_(), {"In", "NotIn"});
        const auto values = static_cast<std::size_t>(rule.exitcodes().values_size());
        if (values > kMostCodes) (codes / "values").too_many(values, kMostCodes);
    }
}

template <class Container>
void check_resize(const Container& c, const Place& at, const CheckedPod& pod) {
    const Place all = at / "resizePolicy";
    std::set<std::string_view> seen;
    for (int i = 0; i < c.resizepolicy_size(); ++i) {
        const auto& policy = c.resizepolicy(i);
        if (!seen.insert(policy.resourcename()).second) all[i].duplicate(policy.resourcename());
        all.needs_one_of(policy.resourcename(), {"cpu", "memory"});
        all.needs_one_of(policy.restartpolicy(), {"NotRequired", "RestartContainer"});
        if (pod.spec.restartpolicy() == "Never" && policy.restartpolicy() != "NotRequired")
            all.invalid(policy.restartpolicy(),
                        "must be 'NotRequired' when pod `restartPolicy` is 'Never'");
    }
}

// --- all of it

template <class Container>
void check_container(const Container& c, const Place& at, const CheckedPod& pod,
                     std::set<std::string_view>* names) {
    if ((at / "name").needs(c.name(), api::bad_dns1123_label) && !names->insert(c.name()).second)
        (at / "name").duplicate(c.name());
    if (c.image().empty())
        (at / "image").required();
    else if (!pod.is_template && is_padded(c.image()))
        (at / "image").invalid(c.image(), "must not have leading or trailing whitespace");
    (at / "terminationMessagePolicy")
        .needs_one_of(c.terminationmessagepolicy(), {"File", "FallbackToLogsOnError"});
    (at / "imagePullPolicy").needs_one_of(c.imagepullpolicy(), {"Always", "IfNotPresent", "Never"});
    check_ports(c.ports(), at / "ports");
    check_environment(c, at, pod);
    check_volumes(c, at, pod);
    check_resources(c.resources(), at / "resources", pod.claims);
    check_resize(c, at, pod);
    check_container_security(c.securitycontext(), at / "securityContext", pod.spec);
    if constexpr (std::is_same_v<Container, core::Container>) check_restarts(c, at);
}

// They come and go before the others: nobody asks them, unless they stay.
void check_init_container(const core::Container& c, const Place& at, const CheckedPod& pod) {
    if (c.restartpolicy() == "Always" && !c.restartpolicyrules().empty() &&
        !api::is_enabled("RestartAllContainersOnContainerExits"))
        (at / "restartPolicyRules")
            .forbidden(
                "restartPolicyRules are not allowed for init containers with restart policy "
                "Always");
    if (c.restartpolicy() == "Always") return check_life(c, at, pod.spec);
    const auto refuse = [&](bool is_set, const char* field) {
        if (is_set)
            (at / field)
                .forbidden("may not be set for init containers without restartPolicy=Always");
    };
    refuse(c.has_lifecycle(), "lifecycle");
    refuse(c.has_livenessprobe(), "livenessProbe");
    refuse(c.has_readinessprobe(), "readinessProbe");
    refuse(c.has_startupprobe(), "startupProbe");
    if (!api::has_change("InitContainerResizePolicy")) return;
    for (int i = 0; i < c.resizepolicy_size(); ++i)
        if (c.resizepolicy(i).restartpolicy() == "RestartContainer")
            ((at / "resizePolicy")[i] / "restartPolicy")
                .invalid("RestartContainer",
                         "must not be set to 'RestartContainer' for non-sidecar initContainers");
}

// `targets`: names of the other containers.
void check_ephemeral_container(const core::EphemeralContainer& e, const Place& at,
                               const std::set<std::string_view>& targets) {
    const auto& c = e.ephemeralcontainercommon();
    const auto refuse = [&](bool is_set, const char* field) {
        if (is_set) (at / field).forbidden("cannot be set for an Ephemeral Container");
    };
    refuse(!c.ports().empty(), "ports");
    refuse(c.has_livenessprobe(), "livenessProbe");
    refuse(c.has_readinessprobe(), "readinessProbe");
    refuse(c.has_startupprobe(), "startupProbe");
    refuse(c.has_lifecycle(), "lifecycle");
    refuse(c.resources().ByteSizeLong() > 0, "resources");
    refuse(!c.resizepolicy().empty(), "resizePolicy");
    refuse(c.has_restartpolicy(), "restartPolicy");
    refuse(!c.restartpolicyrules().empty(), "restartPolicyRules");
    for (int i = 0; i < c.volumemounts_size(); ++i) {
        const Place mount = (at / "volumeMounts")[i];
        if (!c.volumemounts(i).subpath().empty())
            (mount / "subPath").forbidden("cannot be set for an Ephemeral Container");
        if (!c.volumemounts(i).subpathexpr().empty())
            (mount / "subPathExpr").forbidden("cannot be set for an Ephemeral Container");
    }
    const std::string& target = e.targetcontainername();
    if (!target.empty() && !targets.contains(target))
        (at / "targetContainerName").not_found(target);
}

}  // namespace

void check_host_network(const CheckedPod& pod, const Place& spec) {
    if (!pod.spec.hostnetwork()) return;
    for (int i = 0; i < pod.spec.containers_size(); ++i) {
        const auto& ports = pod.spec.containers(i).ports();
        for (int k = 0; k < ports.size(); ++k) {
            const bool may_be_unset = pod.is_template && ports[k].hostport() == 0;
            if (ports[k].hostport() != ports[k].containerport() && !may_be_unset)
                (((spec / "containers")[i] / "ports")[k] / "hostPort")
                    .invalid_number(ports[k].hostport(),
                                    "must match `containerPort` when `hostNetwork` is true");
        }
    }
}

void check_containers(const CheckedPod& pod, const Place& spec) {
    std::set<std::string_view> names;
    std::set<std::string> host_ports;
    if (pod.spec.containers().empty()) (spec / "containers").required();
    for (int i = 0; i < pod.spec.containers_size(); ++i) {
        const auto& c = pod.spec.containers(i);
        const Place at = (spec / "containers")[i];
        check_container(c, at, pod, &names);
        check_life(c, at, pod.spec);
        check_host_ports(c.ports(), at / "ports", &host_ports);
    }
    for (int i = 0; i < pod.spec.initcontainers_size(); ++i) {
        const auto& c = pod.spec.initcontainers(i);
        const Place at = (spec / "initContainers")[i];
        check_container(c, at, pod, &names);
        check_init_container(c, at, pod);
        // Upstream looks at each alone, and always calls it the first.
        std::set<std::string> own;
        check_host_ports(c.ports(), (spec / "initContainers")[0] / "ports", &own);
    }
    const std::set<std::string_view> targets = names;
    for (int i = 0; i < pod.spec.ephemeralcontainers_size(); ++i) {
        const auto& c = pod.spec.ephemeralcontainers(i);
        const Place at = (spec / "ephemeralContainers")[i];
        check_container(c.ephemeralcontainercommon(), at, pod, &names);
        check_ephemeral_container(c, at, targets);
    }
}

}  // namespace kinds
