#include "api/kinds/core/pod_security.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <set>

#include "api/release.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/each_container.h"
#include "base/ascii.h"

namespace kinds {

namespace core = api::core;

namespace {

using Level = SecurityStandard::Level;
using Names = std::vector<std::string>;
using Values = std::set<std::string>;

struct Seen {
    const api::Labels& annotations;
    const core::PodSpec& spec;
    int minor;

    const core::PodSecurityContext& context() const { return spec.securitycontext(); }
    bool is_windows() const { return minor >= 25 && spec.os().name() == "windows"; }
    // Root in there is nobody outside.
    bool has_own_users() const { return minor >= 35 && spec.has_hostusers() && !spec.hostusers(); }
};
using Found = std::vector<SecurityViolation>;

std::string quoted(const auto& texts) {
    return fmt::format("\"{}\"", fmt::join(texts, "\", \""));
}

std::string counted(const char* noun, std::size_t count) {
    return count == 1 ? noun : std::string(noun) + "s";
}

std::string named(const char* noun, const Names& names) {
    return counted(noun, names.size()) + " " + quoted(names);
}

template <class Test>
Names containers_that(const Seen& pod, Test test) {
    Names out;
    each_container(pod.spec, [&](const auto& container) {
        if (test(container)) out.push_back(container.name());
    });
    return out;
}

// Who said something: the pod, containers, or both.
struct Setters {
    bool pod = false;
    Names containers;
    Names annotations;

    bool none() const { return !pod && containers.empty() && annotations.empty(); }
    std::string text() const {
        Names out;
        if (pod) out.emplace_back("pod");
        if (!containers.empty()) out.push_back(named("container", containers));
        if (!annotations.empty()) out.push_back(counted("annotation", annotations.size()));
        return fmt::format("{}", fmt::join(out, " and "));
    }
};

// Asks of a field that the pod and its containers both have: test(context).
template <class Test>
Setters setters_of(const Seen& pod, Test test) {
    return {pod.spec.has_securitycontext() && test(pod.context()),
            containers_that(pod, [&](const auto& c) { return test(c.securitycontext()); }),
            {}};
}

// --- baseline

void check_app_armor(const Seen& pod, Found* out) {
    Values bad;
    const auto is_bad = [&](const auto& context) {
        const std::string& type = context.apparmorprofile().type();
        if (!context.has_apparmorprofile() || type == "RuntimeDefault" || type == "Localhost")
            return false;
        bad.insert(type);
        return true;
    };
    Setters setters = setters_of(pod, is_bad);
    for (const auto& [key, value] : pod.annotations)
        if (key.starts_with(kAppArmorOf) && !value.empty() && value != "runtime/default" &&
            !value.starts_with("localhost/"))
            setters.annotations.push_back(fmt::format("{}=\"{}\"", key, value));
    bad.insert(setters.annotations.begin(), setters.annotations.end());
    if (!setters.none())
        out->push_back({counted("forbidden AppArmor profile", bad.size()),
                        fmt::format("{} must not set AppArmor profile type to {}", setters.text(),
                                    quoted(bad))});
}

// The capabilities that are added beyond `allowed`, and by whom.
Names adders(const Seen& pod, const std::set<std::string_view>& allowed, Values* added) {
    return containers_that(pod, [&](const auto& container) {
        bool is_bad = false;
        for (const auto& name : container.securitycontext().capabilities().add()) {
            if (allowed.contains(name)) continue;
            is_bad = true;
            added->insert(name);
        }
        return is_bad;
    });
}

std::string must_not_add(const Names& containers, const Values& added) {
    return fmt::format("{} must not include {} in securityContext.capabilities.add",
                       named("container", containers), quoted(added));
}

void check_capabilities(const Seen& pod, Found* out) {
    static const std::set<std::string_view> kDefault{
        "AUDIT_WRITE", "CHOWN",      "DAC_OVERRIDE",    "FOWNER", "FSETID",
        "KILL",        "MKNOD",      "SETFCAP",         "SETGID", "SETPCAP",
        "SETUID",      "SYS_CHROOT", "NET_BIND_SERVICE"};
    Values added;
    const Names bad = adders(pod, kDefault, &added);
    if (!bad.empty()) out->push_back({"non-default capabilities", must_not_add(bad, added)});
}

void check_host_namespaces(const Seen& pod, Found* out) {
    Names shared;
    if (pod.spec.hostnetwork()) shared.emplace_back("hostNetwork=true");
    if (pod.spec.hostpid()) shared.emplace_back("hostPID=true");
    if (pod.spec.hostipc()) shared.emplace_back("hostIPC=true");
    if (!shared.empty())
        out->push_back({"host namespaces", fmt::format("{}", fmt::join(shared, ", "))});
}

void check_host_paths(const Seen& pod, Found* out) {
    Names bad;
    for (const auto& volume : pod.spec.volumes())
        if (volume.volumesource().has_hostpath()) bad.push_back(volume.name());
    if (!bad.empty()) out->push_back({"hostPath volumes", named("volume", bad)});
}

void check_host_ports(const Seen& pod, Found* out) {
    Values ports;
    const Names bad = containers_that(pod, [&](const auto& container) {
        bool is_bad = false;
        for (const auto& port : container.ports()) {
            if (port.hostport() == 0) continue;
            is_bad = true;
            ports.insert(std::to_string(port.hostport()));
        }
        return is_bad;
    });
    if (!bad.empty())
        out->push_back(
            {"hostPort",
             fmt::format("{} {} {} {}", named("container", bad), bad.size() == 1 ? "uses" : "use",
                         counted("hostPort", ports.size()), fmt::join(ports, ", "))});
}

void check_probe_hosts(const Seen& pod, Found* out) {
    Values hosts;
    const Names bad = containers_that(pod, [&](const auto& container) {
        bool is_bad = false;
        const auto look = [&](const auto& handler) {
            for (const std::string& host : {handler.httpget().host(), handler.tcpsocket().host()}) {
                if (host.empty()) continue;
                is_bad = true;
                hosts.insert(host);
            }
        };
        for (const auto* probe :
             {&container.livenessprobe(), &container.readinessprobe(), &container.startupprobe()})
            look(probe->handler());
        look(container.lifecycle().poststart());
        look(container.lifecycle().prestop());
        return is_bad;
    });
    if (!bad.empty())
        out->push_back(
            {"probe or lifecycle host",
             fmt::format("{} {} {} {}", named("container", bad), bad.size() == 1 ? "uses" : "use",
                         counted("probe or lifecycle host", hosts.size()), quoted(hosts))});
}

void check_privileged(const Seen& pod, Found* out) {
    const Names bad =
        containers_that(pod, [](const auto& c) { return c.securitycontext().privileged(); });
    if (!bad.empty())
        out->push_back({"privileged",
                        named("container", bad) + " must not set securityContext.privileged=true"});
}

void check_proc_mount_strictly(const Seen& pod, Found* out) {
    Values types;
    const Names bad = containers_that(pod, [&](const auto& container) {
        const auto& context = container.securitycontext();
        if (!context.has_procmount() || context.procmount() == "Default") return false;
        types.insert(context.procmount());
        return true;
    });
    if (!bad.empty())
        out->push_back({"procMount", fmt::format("{} must not set securityContext.procMount to {}",
                                                 named("container", bad), quoted(types))});
}

void check_proc_mount(const Seen& pod, Found* out) {
    if (!pod.has_own_users()) check_proc_mount_strictly(pod, out);
}

void check_selinux(const Seen& pod, Found* out) {
    std::set<std::string_view> allowed{"", "container_t", "container_init_t", "container_kvm_t"};
    if (pod.minor >= 31) allowed.insert("container_engine_t");
    Values types;
    bool user = false, role = false;
    const Setters setters = setters_of(pod, [&](const auto& context) {
        const auto& options = context.selinuxoptions();
        const bool bad_type = !allowed.contains(options.type());
        if (bad_type) types.insert(options.type());
        user |= !options.user().empty();
        role |= !options.role().empty();
        return bad_type || !options.user().empty() || !options.role().empty();
    });
    if (setters.none()) return;
    Names why;
    if (!types.empty()) why.push_back(counted("type", types.size()) + " " + quoted(types));
    if (user) why.emplace_back("user may not be set");
    if (role) why.emplace_back("role may not be set");
    out->push_back(
        {"seLinuxOptions", fmt::format("{} set forbidden securityContext.seLinuxOptions: {}",
                                       setters.text(), fmt::join(why, "; "))});
}

bool is_safe_seccomp(const core::SeccompProfile& profile) {
    return profile.type() == "RuntimeDefault" || profile.type() == "Localhost";
}

// Whether somebody asks for a profile that is not safe.
bool check_seccomp_set(const Seen& pod, Found* out) {
    Values types;
    const Setters setters = setters_of(pod, [&](const auto& context) {
        if (!context.has_seccompprofile() || is_safe_seccomp(context.seccompprofile()))
            return false;
        types.insert(context.seccompprofile().type());
        return true;
    });
    if (setters.none()) return false;
    out->push_back(
        {"seccompProfile", fmt::format("{} must not set securityContext.seccompProfile.type to {}",
                                       setters.text(), quoted(types))});
    return true;
}

void check_seccomp(const Seen& pod, Found* out) {
    check_seccomp_set(pod, out);
}

// As it was said before there were fields for it.
void check_seccomp_annotations(const Seen& pod, Found* out) {
    Values bad;
    const auto look = [&](const std::string& key) {
        const auto it = pod.annotations.find(key);
        if (it == pod.annotations.end()) return;
        const std::string& value = it->second;
        if (value != "runtime/default" && value != "docker/default" &&
            !value.starts_with("localhost/"))
            bad.insert(fmt::format("{}=\"{}\"", key, value));
    };
    look(kSeccomp);
    each_container(pod.spec, [&](const auto& c) { look(std::string(kSeccompOf) + c.name()); });
    if (!bad.empty())
        out->push_back(
            {"seccompProfile", fmt::format("forbidden {} {}", counted("annotation", bad.size()),
                                           fmt::join(bad, ", "))});
}

void check_sysctls(const Seen& pod, Found* out) {
    // Those that are safe, and since when they count as such.
    static const std::map<std::string_view, int> kSafe{{"kernel.shm_rmid_forced", 0},
                                                       {"net.ipv4.ip_local_port_range", 0},
                                                       {"net.ipv4.tcp_syncookies", 0},
                                                       {"net.ipv4.ping_group_range", 0},
                                                       {"net.ipv4.ip_unprivileged_port_start", 0},
                                                       {"net.ipv4.ip_local_reserved_ports", 27},
                                                       {"net.ipv4.tcp_keepalive_time", 29},
                                                       {"net.ipv4.tcp_fin_timeout", 29},
                                                       {"net.ipv4.tcp_keepalive_intvl", 29},
                                                       {"net.ipv4.tcp_keepalive_probes", 29},
                                                       {"net.ipv4.tcp_rmem", 32},
                                                       {"net.ipv4.tcp_wmem", 32},
                                                       {"net.ipv4.tcp_slow_start_after_idle", 37},
                                                       {"net.ipv4.tcp_notsent_lowat", 37}};
    Names bad;
    for (const auto& sysctl : pod.context().sysctls())
        if (const auto it = kSafe.find(sysctl.name()); it == kSafe.end() || it->second > pod.minor)
            bad.push_back(sysctl.name());
    if (!bad.empty())
        out->push_back({"forbidden sysctls", fmt::format("{}", fmt::join(bad, ", "))});
}

void check_host_process(const Seen& pod, Found* out) {
    const Setters setters =
        setters_of(pod, [](const auto& context) { return context.windowsoptions().hostprocess(); });
    if (!setters.none())
        out->push_back(
            {"hostProcess",
             setters.text() + " must not set securityContext.windowsOptions.hostProcess=true"});
}

// --- restricted

void check_escalation(const Seen& pod, Found* out) {
    if (pod.is_windows()) return;
    const Names bad = containers_that(pod, [](const auto& container) {
        const auto& context = container.securitycontext();
        return !context.has_allowprivilegeescalation() || context.allowprivilegeescalation();
    });
    if (!bad.empty())
        out->push_back(
            {"allowPrivilegeEscalation != false",
             named("container", bad) + " must set securityContext.allowPrivilegeEscalation=false"});
}

void check_capabilities_strictly(const Seen& pod, Found* out) {
    if (pod.is_windows()) return;
    Names why;
    const Names keepers = containers_that(pod, [](const auto& container) {
        const auto& dropped = container.securitycontext().capabilities().drop();
        return std::ranges::find(dropped, "ALL") == dropped.end();
    });
    if (!keepers.empty())
        why.push_back(named("container", keepers) +
                      " must set securityContext.capabilities.drop=[\"ALL\"]");
    Values added;
    const Names bad = adders(pod, {"NET_BIND_SERVICE"}, &added);
    if (!bad.empty()) why.push_back(must_not_add(bad, added));
    if (!why.empty())
        out->push_back({"unrestricted capabilities", fmt::format("{}", fmt::join(why, "; "))});
}

void check_volumes(const Seen& pod, Found* out) {
    static const std::set<std::string_view> kAllowed{
        "configMap", "csi",       "downwardAPI",           "emptyDir", "ephemeral",
        "image",     "projected", "persistentVolumeClaim", "secret"};
    Names bad;
    Values types;
    for (const auto& volume : pod.spec.volumes()) {
        const auto& source = volume.volumesource();
        std::vector<const google::protobuf::FieldDescriptor*> fields;
        source.GetReflection()->ListFields(source, &fields);
        const std::string type(fields.empty() ? "unknown" : fields[0]->name());
        if (kAllowed.contains(type)) continue;
        bad.push_back(volume.name());
        types.insert(type);
    }
    if (!bad.empty())
        out->push_back(
            {"restricted volume types",
             fmt::format("{} {} {} {}", named("volume", bad), bad.size() == 1 ? "uses" : "use",
                         counted("restricted volume type", types.size()), quoted(types))});
}

void check_non_root(const Seen& pod, Found* out) {
    if (pod.has_own_users()) return;
    constexpr const char* kReason = "runAsNonRoot != true";
    const Setters roots = setters_of(pod, [](const auto& context) {
        return context.has_runasnonroot() && !context.runasnonroot();
    });
    if (!roots.none()) {
        out->push_back(
            {kReason, roots.text() + " must not set securityContext.runAsNonRoot=false"});
        return;
    }
    const Names silent = containers_that(pod, [&](const auto& container) {
        return !container.securitycontext().runasnonroot() && !pod.context().runasnonroot();
    });
    if (!silent.empty())
        out->push_back({kReason, "pod or " + named("container", silent) +
                                     " must set securityContext.runAsNonRoot=true"});
}

void check_user(const Seen& pod, Found* out) {
    if (pod.has_own_users()) return;
    const Setters roots = setters_of(pod, [](const auto& context) {
        return context.has_runasuser() && context.runasuser() == 0;
    });
    if (!roots.none()) out->push_back({"runAsUser=0", roots.text() + " must not set runAsUser=0"});
}

void check_seccomp_strictly(const Seen& pod, Found* out) {
    if (pod.is_windows() || check_seccomp_set(pod, out)) return;
    const Names silent = containers_that(pod, [&](const auto& container) {
        return !container.securitycontext().has_seccompprofile() &&
               !pod.context().has_seccompprofile();
    });
    if (!silent.empty())
        out->push_back({"seccompProfile",
                        "pod or " + named("container", silent) +
                            " must set securityContext.seccompProfile.type to \"RuntimeDefault\" "
                            "or \"Localhost\""});
}

// Each from one version on, up to another.
struct Check {
    void (*run)(const Seen& pod, Found* out);
    int since = 0;
    int until = SecurityStandard::kLatest + 1;
    // Where the restricted level has a stricter one in its place.
    int replaced_since = SecurityStandard::kLatest + 1;
};
constexpr Check kBaseline[] = {{check_app_armor},
                               {.run = check_capabilities, .replaced_since = 22},
                               {check_host_namespaces},
                               {.run = check_host_paths, .replaced_since = 0},
                               {check_host_ports},
                               {check_probe_hosts, 34},
                               {check_privileged},
                               {.run = check_proc_mount, .replaced_since = 35},
                               {check_selinux},
                               {.run = check_seccomp_annotations, .until = 19},
                               {.run = check_seccomp, .since = 19, .replaced_since = 19},
                               {check_sysctls},
                               {check_host_process}};
constexpr Check kRestricted[] = {{check_escalation, 8},
                                 {check_capabilities_strictly, 22},
                                 {check_proc_mount_strictly, 35},
                                 {check_volumes},
                                 {check_non_root},
                                 {check_user, 23},
                                 {check_seccomp_strictly, 19}};

constexpr std::pair<std::string_view, Level> kLevels[] = {{"privileged", Level::kPrivileged},
                                                          {"baseline", Level::kBaseline},
                                                          {"restricted", Level::kRestricted}};

}  // namespace

std::string SecurityStandard::to_string() const {
    std::string_view name;
    for (const auto& [text, known] : kLevels)
        if (known == level) name = text;
    return fmt::format("{}:{}", name, minor == kLatest ? "latest" : fmt::format("v1.{}", minor));
}

base::Result<Level> parse_security_level(std::string_view text) {
    for (const auto& [name, level] : kLevels)
        if (name == text) return level;
    return base::invalid_argument("must be one of privileged, baseline, restricted");
}

base::Result<int> parse_security_version(std::string_view text) {
    if (text == "latest") return SecurityStandard::kLatest;
    const bool begins = text.starts_with("v1.");
    if (begins) text.remove_prefix(3);
    const int minor = base::parse_number<int>(text).value_or(-1);
    if (!begins || minor < 0 || minor >= SecurityStandard::kLatest ||
        (text.size() > 1 && text[0] == '0'))
        return base::invalid_argument("must be \"latest\" or \"v1.x\"");
    return minor;
}

std::vector<SecurityViolation> security_violations(const SecurityStandard& standard,
                                                   const api::Labels& annotations,
                                                   const core::PodSpec& pod) {
    Found out;
    if (standard.level == Level::kPrivileged) return out;
    const Seen seen{annotations, pod, std::min(standard.minor, api::emulated_release().minor)};
    const bool strictly = standard.level == Level::kRestricted;
    const auto applies = [&](const Check& check) {
        return seen.minor >= check.since && seen.minor < check.until &&
               !(strictly && seen.minor >= check.replaced_since);
    };
    for (const Check& check : kBaseline)
        if (applies(check)) check.run(seen, &out);
    for (const Check& check : kRestricted)
        if (strictly && applies(check)) check.run(seen, &out);
    return out;
}

std::string in_words(const std::vector<SecurityViolation>& violations) {
    Names out;
    for (const auto& [reason, detail] : violations)
        out.push_back(detail.empty() ? reason : fmt::format("{} ({})", reason, detail));
    return fmt::format("{}", fmt::join(out, ", "));
}

}  // namespace kinds
