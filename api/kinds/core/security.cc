#include "api/kinds/core/security.h"

#include <re2/re2.h>

#include <algorithm>
#include <set>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/release.h"
#include "api/kinds/core/each_container.h"
#include "api/kinds/core/windows.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

void check_seccomp(const core::SeccompProfile& profile, const Place& at) {
    if (profile.type().empty())
        return (at / "type").required("type is required when seccompProfile is set");
    const Place local = at / "localhostProfile";
    if (profile.type() != "Localhost") {
        if (profile.has_localhostprofile())
            local.invalid_json(go_json(profile), "can only be set when seccomp type is Localhost");
    } else if (!profile.has_localhostprofile()) {
        local.required("must be set when seccomp type is Localhost");
    } else {
        local.obeys(profile.localhostprofile(), bad_local_path);
    }
    (at / "type").is_one_of(profile.type(), {"Localhost", "RuntimeDefault", "Unconfined"});
}

void check_app_armor(const core::AppArmorProfile& profile, const Place& at) {
    if (profile.type().empty())
        return (at / "type").required("type is required when appArmorProfile is set");
    constexpr std::size_t kLongest = 4095;
    constexpr std::string_view kBlank = " \t\n\v\f\r";
    const Place local = at / "localhostProfile";
    const std::string& name = profile.localhostprofile();
    if (profile.type() != "Localhost") {
        if (profile.has_localhostprofile())
            local.invalid(name, "can only be set when AppArmor type is Localhost");
    } else if (name.find_first_not_of(kBlank) == name.npos) {
        local.required("must be set when AppArmor type is Localhost");
    } else {
        if (kBlank.find(name.front()) != name.npos || kBlank.find(name.back()) != name.npos)
            local.invalid(name, "must not be padded with whitespace");
        if (name.size() > kLongest) local.too_long(kLongest);
    }
    (at / "type").is_one_of(profile.type(), {"Localhost", "RuntimeDefault", "Unconfined"});
}

void check_sysctls(const core::PodSpec& pod, const Place& at) {
    static const re2::RE2 kName(
        R"(([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?)");
    std::set<std::string_view> names;
    for (int i = 0; i < pod.securitycontext().sysctls_size(); ++i) {
        const std::string& name = pod.securitycontext().sysctls(i).name();
        const Place one = at[i] / "name";
        std::string dotted = name;
        std::ranges::replace(dotted, '/', '.');
        if (name.empty())
            one.required();
        else if (name.size() > 253 || !re2::RE2::FullMatch(name, kName))
            one.invalid(name,
                        "must have at most 253 characters and match regex "
                        "^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$");
        else if (!names.insert(name).second)
            one.duplicate(name);
        const auto is_below = [&dotted](std::string_view prefix) {
            return dotted.starts_with(prefix);
        };
        if (pod.hostnetwork() && is_below("net."))
            one.invalid(name, "may not be specified when 'hostNetwork' is true");
        if (pod.hostipc() && (dotted == "kernel.sem" || is_below("kernel.shm") ||
                              is_below("kernel.msg") || is_below("fs.mqueue.")))
            one.invalid(name, "may not be specified when 'hostIPC' is true");
    }
}

bool has_host_users(const core::PodSpec& pod) {
    return !pod.has_hostusers() || pod.hostusers();
}

}  // namespace

void check_container_security(const core::SecurityContext& context, const Place& at,
                              const core::PodSpec& pod) {
    if (context.has_runasuser()) (at / "runAsUser").is_within(context.runasuser(), 0, kMostId);
    if (context.has_runasgroup()) (at / "runAsGroup").is_within(context.runasgroup(), 0, kMostId);
    if (context.has_procmount()) {
        (at / "procMount").is_one_of(context.procmount(), {"Default", "Unmasked"});
        if (context.procmount() == "Unmasked" && has_host_users(pod))
            (at / "procMount")
                .invalid(context.procmount(), "`hostUsers` must be false to use `Unmasked`");
    }
    if (context.has_seccompprofile())
        check_seccomp(context.seccompprofile(), at / "seccompProfile");
    if (context.has_apparmorprofile())
        check_app_armor(context.apparmorprofile(), at / "appArmorProfile");
    if (context.has_windowsoptions())
        check_windows_options(context.windowsoptions(), at / "windowsOptions");
    if (!context.has_allowprivilegeescalation() || context.allowprivilegeescalation()) return;
    const auto refuse = [&](const char* why) { at.invalid_json(go_json(context), why); };
    if (context.privileged())
        refuse("cannot set `allowPrivilegeEscalation` to false and `privileged` to true");
    if (std::ranges::find(context.capabilities().add(), "CAP_SYS_ADMIN") !=
        context.capabilities().add().end())
        refuse(
            "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN");
}

void check_pod_security(const core::PodSpec& pod, const Place& spec) {
    const auto& context = pod.securitycontext();
    const Place at = spec / "securityContext";
    if (context.has_fsgroup()) (at / "fsGroup").is_within(context.fsgroup(), 0, kMostId);
    if (context.has_runasuser()) (at / "runAsUser").is_within(context.runasuser(), 0, kMostId);
    if (context.has_runasgroup()) (at / "runAsGroup").is_within(context.runasgroup(), 0, kMostId);
    for (int i = 0; i < context.supplementalgroups_size(); ++i)
        (at / "supplementalGroups")[i].is_within(context.supplementalgroups(i), 0, kMostId);
    if (pod.shareprocessnamespace() && pod.hostpid())
        (spec / "shareProcessNamespace")
            .invalid_json("true", "ShareProcessNamespace and HostPID cannot both be enabled");
    check_sysctls(pod, at / "sysctls");
    if (context.has_fsgroupchangepolicy())
        (at / "fsGroupChangePolicy")
            .is_one_of(context.fsgroupchangepolicy(), {"Always", "OnRootMismatch"});
    if (context.has_seccompprofile())
        check_seccomp(context.seccompprofile(), at / "seccompProfile");
    if (context.has_windowsoptions())
        check_windows_options(context.windowsoptions(), at / "windowsOptions");
    if (context.has_apparmorprofile())
        check_app_armor(context.apparmorprofile(), at / "appArmorProfile");
    if (context.has_supplementalgroupspolicy())
        (at / "supplementalGroupsPolicy")
            .is_one_of(context.supplementalgroupspolicy(), {"Merge", "Strict"});
    if (context.has_selinuxchangepolicy() && !api::is_enabled("SELinuxMount"))
        (at / "seLinuxChangePolicy").is_one_of(context.selinuxchangepolicy(), {"Recursive"});
    else if (context.has_selinuxchangepolicy())
        (at / "seLinuxChangePolicy")
            .is_one_of(context.selinuxchangepolicy(), {"MountOption", "Recursive"});
}

void check_host_users(const core::PodSpec& pod, const Place& spec) {
    if (has_host_users(pod)) return;
    const char* why = "when `hostUsers` is false";
    if (pod.hostnetwork()) (spec / "hostNetwork").forbidden(why);
    if (pod.hostpid()) (spec / "HostPID").forbidden(why);
    if (pod.hostipc()) (spec / "HostIPC").forbidden(why);
    for_containers(pod, spec, [why](const auto& c, const Place& at) {
        if (!c.volumedevices().empty()) (at / "volumeDevices").forbidden(why);
    });
}

}  // namespace kinds
