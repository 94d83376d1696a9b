#include "api/kinds/core/windows.h"

#include <re2/re2.h>

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/kinds/core/each_container.h"

namespace kinds {

namespace core = api::core;

namespace {

constexpr const char* kNotOnWindows = "cannot be set for a windows pod";

void check_windows_user(const std::string& name, const Place& at) {
    const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
    if (name.empty()) return at.invalid(name, "runAsUserName cannot be an empty string");
    if (std::ranges::any_of(name, is_control))
        return at.invalid(name, "runAsUserName cannot contain control characters");
    const auto slash = name.find('\\');
    if (slash != name.npos && name.find('\\', slash + 1) != name.npos)
        return at.invalid(name, "runAsUserName cannot contain more than one backslash");
    const std::string user = slash == name.npos ? name : name.substr(slash + 1);
    if (slash != name.npos) {
        const std::string domain = name.substr(0, slash);
        static const re2::RE2 kNetBios(R"([^\\/:\*\?"<>|\.][^\\/:\*\?"<>|]{0,14})");
        static const re2::RE2 kDns(
            R"(([A-Za-z0-9]|[A-Za-z0-9][-A-Za-z0-9]{0,61}[A-Za-z0-9])(\.([A-Za-z0-9]|[A-Za-z0-9][-A-Za-z0-9]{0,61}[A-Za-z0-9]))*)");
        if (domain.size() >= 256)
            at.invalid(name, "runAsUserName's Domain length must be under 256 characters");
        else if (!re2::RE2::FullMatch(domain, kNetBios) && !re2::RE2::FullMatch(domain, kDns))
            at.invalid(name, "runAsUserName's Domain doesn't match the NetBios nor the DNS format");
    }
    if (user.empty())
        at.invalid(name, "runAsUserName's User cannot be empty");
    else if (user.size() > 104)
        at.invalid(name, "runAsUserName's User length must not be longer than 104 characters");
    if (!user.empty() && user.find_first_not_of(". ") == user.npos)
        at.invalid(name, "runAsUserName's User cannot contain only periods or spaces");
    if (user.find_first_of("\"/\\:;|=,+*?<>@[]") != user.npos)
        at.invalid(name,
                   "runAsUserName's User cannot contain the following characters: "
                   "\"/\\:;|=,+*?<>@[]");
}

void check_no_windows(const core::PodSpec& pod, const Place& spec) {
    const auto refuse = [](const auto& context, const Place& at) {
        if (context.has_windowsoptions())
            (at / "securityContext" / "windowsOptions")
                .forbidden("windows options cannot be set for a linux pod");
    };
    refuse(pod.securitycontext(), spec);
    for_containers(pod, spec,
                   [&](const auto& c, const Place& at) { refuse(c.securitycontext(), at); });
}

// What contexts of pods and of containers have in common.
template <class Context>
void check_no_linux_context(const Context& context, const Place& at) {
    const auto refuse = [&at](bool is_set, const char* field) {
        if (is_set) (at / field).forbidden(kNotOnWindows);
    };
    refuse(context.has_apparmorprofile(), "appArmorProfile");
    refuse(context.has_selinuxoptions(), "seLinuxOptions");
    refuse(context.has_seccompprofile(), "seccompProfile");
    if constexpr (requires { context.fsgroup(); }) {
        refuse(context.has_fsgroup(), "fsGroup");
        refuse(context.has_fsgroupchangepolicy(), "fsGroupChangePolicy");
        refuse(!context.sysctls().empty(), "sysctls");
    } else {
        refuse(context.has_capabilities(), "capabilities");
        refuse(context.has_readonlyrootfilesystem(), "readOnlyRootFilesystem");
        refuse(context.has_privileged(), "privileged");
        refuse(context.has_allowprivilegeescalation(), "allowPrivilegeEscalation");
        refuse(context.has_procmount(), "procMount");
    }
    refuse(context.has_runasuser(), "runAsUser");
    refuse(context.has_runasgroup(), "runAsGroup");
    if constexpr (requires { context.supplementalgroups(); }) {
        refuse(!context.supplementalgroups().empty(), "supplementalGroups");
        refuse(context.has_supplementalgroupspolicy(), "supplementalGroupsPolicy");
        refuse(context.has_selinuxchangepolicy(), "seLinuxChangePolicy");
    }
}

void check_no_linux(const core::PodSpec& pod, const Place& spec) {
    const auto refuse = [&spec](bool is_set, const char* field) {
        if (is_set) (spec / field).forbidden(kNotOnWindows);
    };
    check_no_linux_context(pod.securitycontext(), spec / "securityContext");
    refuse(pod.has_hostusers(), "hostUsers");
    refuse(pod.hostpid(), "hostPID");
    refuse(pod.hostipc(), "hostIPC");
    refuse(pod.has_shareprocessnamespace(), "shareProcessNamespace");
    for_containers(pod, spec, [](const auto& c, const Place& at) {
        check_no_linux_context(c.securitycontext(), at / "securityContext");
    });
}

}  // namespace

void check_windows_options(const core::WindowsSecurityContextOptions& options, const Place& at) {
    constexpr std::size_t kLongest = 64 << 10;
    if (options.has_gmsacredentialspecname())
        (at / "gmsaCredentialSpecName")
            .obeys(options.gmsacredentialspecname(), api::bad_dns1123_subdomain);
    if (options.has_gmsacredentialspec()) {
        const std::string& spec = options.gmsacredentialspec();
        if (spec.empty())
            (at / "gmsaCredentialSpec")
                .invalid(spec, "gmsaCredentialSpec cannot be an empty string");
        if (spec.size() > kLongest)
            (at / "gmsaCredentialSpec")
                .invalid(spec, "gmsaCredentialSpec size must be under 64 KiB");
    }
    if (options.has_runasusername())
        check_windows_user(options.runasusername(), at / "runAsUserName");
}

void check_host_process(const core::PodSpec& pod, const Place& spec) {
    const auto& of_pod = pod.securitycontext().windowsoptions();
    bool any = false, all = true;
    for_containers(pod, spec, [&](const auto& c, const Place& at) {
        const auto& own = c.securitycontext().windowsoptions();
        if (own.has_hostprocess() && of_pod.has_hostprocess() &&
            own.hostprocess() != of_pod.hostprocess())
            (at / "securityContext" / "windowsOptions" / "hostProcess")
                .invalid_json(own.hostprocess() ? "true" : "false",
                              std::string("pod hostProcess value must be identical if both are "
                                          "specified, was ") +
                                  (of_pod.hostprocess() ? "true" : "false"));
        const bool is = own.has_hostprocess() ? own.hostprocess() : of_pod.hostprocess();
        any = any || is;
        all = all && is;
    });
    if (!any) return;
    if (!all)
        spec.invalid("",
                     "If pod contains any hostProcess containers then all containers must be "
                     "HostProcess containers");
    if (!pod.hostnetwork())
        (spec / "hostNetwork")
            .invalid_json("false",
                          "hostNetwork must be true if pod contains any hostProcess containers");
}

void check_os(const core::PodSpec& pod, const Place& spec) {
    if (!pod.has_os()) return;
    const std::string& name = pod.os().name();
    if (name.empty()) return (spec / "os" / "name").required();
    if (!(spec / "os").is_one_of(name, {"linux", "windows"})) return;
    if (name == "linux")
        check_no_windows(pod, spec);
    else
        check_no_linux(pod, spec);
}

}  // namespace kinds
