#include "api/kinds/core/pod_warnings.h"

#include <set>

#include "api/names.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/kinds/addresses.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/each_container.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

void warn_of_lost_annotations(const api::Labels& annotations, const Place& at, Notes* notes) {
    constexpr std::pair<const char*, const char*> kLost[] = {
        {"scheduler.alpha.kubernetes.io/critical-pod",
         "non-functional in v1.16+; use the \"priorityClassName\" field instead"},
        {"security.alpha.kubernetes.io/sysctls",
         "non-functional in v1.11+; use the \"sysctls\" field instead"},
        {"security.alpha.kubernetes.io/unsafe-sysctls",
         "non-functional in v1.11+; use the \"sysctls\" field instead"}};
    for (const auto& [key, text] : kLost)
        if (annotations.contains(key)) notes->add(at.key(key), "{}", text);
}

// Whether the pod's profile is the one that the annotation of a container names.
bool says_same(const core::AppArmorProfile& profile, const std::string& annotation) {
    if (profile.type() == "Localhost")
        return annotation == "localhost/" + profile.localhostprofile();
    return annotation == (profile.type() == "Unconfined" ? "unconfined" : "runtime/default");
}

// Profiles of annotations, where a field says nothing.
void warn_of_profiles(const api::Labels& annotations, const core::PodSpec& pod, const Place& at,
                      Notes* notes) {
    if (annotations.empty()) return;
    constexpr const char* kUnread =
        "non-functional in v1.27+; use the \"seccompProfile\" field instead";
    const auto& context = pod.securitycontext();
    if (annotations.contains(kSeccomp) && !context.has_seccompprofile())
        notes->add(at.key(kSeccomp), "{}", kUnread);
    for_containers(pod, at, [&](const auto& c, const Place&) {
        const std::string seccomp = std::string(kSeccompOf) + c.name();
        if (annotations.contains(seccomp) && !c.securitycontext().has_seccompprofile())
            notes->add(at.key(seccomp), "{}", kUnread);
        // A pod's field may have been set from the annotation, but not a template's.
        if (c.securitycontext().has_apparmorprofile() && !at.path().starts_with("metadata")) return;
        const std::string armor = std::string(kAppArmorOf) + c.name();
        const auto found = annotations.find(armor);
        if (found != annotations.end() &&
            !(context.has_apparmorprofile() && says_same(context.apparmorprofile(), found->second)))
            notes->add(at.key(armor),
                       "deprecated since v1.30; use the \"appArmorProfile\" field instead");
    });
}

void warn_of_secrets(const core::PodSpec& pod, const Place& at, Notes* notes) {
    std::set<std::string_view> seen;
    const auto& all = pod.imagepullsecrets();
    for (int i = 0; i < all.size(); ++i)
        if (!seen.insert(all[i].name()).second)
            notes->add(at[i] / "name", "duplicate name \"{}\"", all[i].name());
    for (int i = 0; i < all.size(); ++i)
        if (all[i].name().empty()) notes->add(at[i] / "name", "invalid empty name \"\"");
}

void warn_of_addresses(const core::PodSpec& pod, const Place& spec, Notes* notes) {
    for (int i = 0; i < pod.dnsconfig().nameservers_size(); ++i)
        warn_of_ip(pod.dnsconfig().nameservers(i), (spec / "dnsConfig" / "nameservers")[i].path(),
                   notes->all());
    for (int i = 0; i < pod.hostaliases_size(); ++i)
        warn_of_ip(pod.hostaliases(i).ip(), ((spec / "hostAliases")[i] / "ip").path(),
                   notes->all());
}

// `at`: the pod, or its template.
void warn_of_pod(const api::Labels& annotations, const core::PodSpec& pod, const Place& at,
                 Notes* notes) {
    const Place spec = at / "spec";
    const Place of_annotations = at / "metadata" / "annotations";
    warn_of_placement(pod, spec, notes);
    warn_of_lost_annotations(annotations, of_annotations, notes);
    warn_of_volumes(pod, spec, notes);
    std::set<std::string_view> aliases;
    for (int i = 0; i < pod.hostaliases_size(); ++i)
        if (!aliases.insert(pod.hostaliases(i).ip()).second)
            notes->add((spec / "hostAliases")[i] / "ip", "duplicate ip \"{}\"",
                       pod.hostaliases(i).ip());
    warn_of_secrets(pod, spec / "imagePullSecrets", notes);
    warn_of_fractions(pod.overhead(), spec / "overhead", notes);
    warn_of_profiles(annotations, pod, of_annotations, notes);
    warn_of_containers(pod, spec, notes);
    if (pod.terminationgraceperiodseconds() < 0)
        notes->add(spec / "terminationGracePeriodSeconds",
                   "must be >= 0; negative values are invalid and will be treated as 1");
    warn_of_affinity(pod, spec, notes);
    warn_of_addresses(pod, spec, notes);
}

// Those that a node has told of before are not told of again.
template <class Addresses>
void warn_of_new(const Addresses& now, const Addresses& old, const Place& at, Notes* notes) {
    std::set<std::string_view> known;
    for (const auto& address : old)
        known.insert(address.ip());
    for (int i = 0; i < now.size() && !notes->is_full(); ++i)
        if (!known.contains(now[i].ip()))
            warn_of_ip(now[i].ip(), (at[i] / "ip").path(), notes->all());
}

}  // namespace

Warnings pod_warnings(const core::Pod& pod, const core::Pod* old) {
    Warnings out;
    Notes notes(&out);
    const Place at("", nullptr);
    if (old != nullptr) {
        const Place status = at / "status";
        warn_of_new(pod.status().podips(), old->status().podips(), status / "podIPs", &notes);
        warn_of_new(pod.status().hostips(), old->status().hostips(), status / "hostIPs", &notes);
        return out;
    }
    std::string wrong = api::bad_dns1123_label(pod.metadata().name());
    if (const auto more = wrong.find("; "); more != wrong.npos) wrong.erase(more, 1);
    if (!wrong.empty())
        notes.add(at / "metadata" / "name",
                  "this is used in the Pod's hostname, which can result in surprising behavior; a "
                  "DNS label is recommended: [{}]",
                  wrong);
    warn_of_pod(pod.metadata().annotations(), pod.spec(), at, &notes);
    return out;
}

Warnings template_warnings(const core::PodTemplateSpec& pod_template, std::string_view path) {
    Warnings out;
    Notes notes(&out);
    warn_of_pod(pod_template.metadata().annotations(), pod_template.spec(), Place(path, nullptr),
                &notes);
    return out;
}

}  // namespace kinds
