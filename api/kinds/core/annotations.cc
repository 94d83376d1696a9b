#include "api/kinds/core/annotations.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/names.h"
#include "base/ascii.h"
#include "api/kinds/core/each_container.h"
#include "api/kinds/core/pod_spec.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

constexpr std::string_view kLocalhost = "localhost/";

const std::string* annotation_of(const api::Labels& annotations, const std::string& key) {
    const auto found = annotations.find(key);
    return found == annotations.end() ? nullptr : &found->second;
}

void check_old_tolerations(const std::string& text, const Place& at) {
    constexpr const char* kKey = "scheduler.alpha.kubernetes.io/tolerations";
    google::protobuf::RepeatedPtrField<core::Toleration> tolerations;
    const auto list = api::parse_json(text, api::Budget());
    if (!list) return at.invalid(kKey, list.error().message);
    if (!list->is_array())
        return at.invalid(kKey, "json: cannot unmarshal into Go value of type []core.Toleration");
    for (const auto& one : list->get_array())
        if (const auto read = api::from_value(one, tolerations.Add()); !read)
            return at.invalid(kKey, read.error().message);
    check_tolerations(tolerations, at / kKey);
}

void check_deletion_cost(const std::string& text, const Place& at) {
    const auto value = base::parse_number<std::int32_t>(text);
    if (!value || std::to_string(*value) != text) at.invalid(text, "must be a 32bit integer");
}

void check_seccomp(const std::string& profile, const Place& at) {
    if (profile == "runtime/default" || profile == "docker/default" || profile == "unconfined")
        return;
    if (profile.starts_with(kLocalhost))
        at.obeys(profile.substr(kLocalhost.size()), bad_local_path);
    else
        at.invalid(profile, "must be a valid seccomp profile");
}

void check_app_armor(const std::string& profile, const Place& at) {
    if (!profile.empty() && profile != "runtime/default" && profile != "unconfined" &&
        !profile.starts_with(kLocalhost))
        at.invalid(profile, fmt::format("invalid AppArmor profile name: \"{}\"", profile));
}

// `what`: seccomp or apparmor.
template <class Profile>
void check_agrees(const std::string* annotation, const Profile& field, const char* what,
                  const Place& at) {
    if (annotation == nullptr) return;
    const bool is_local = annotation->starts_with(kLocalhost);
    const char* type = is_local                      ? "Localhost"
                       : *annotation == "unconfined" ? "Unconfined"
                                                     : "RuntimeDefault";
    if (field.type() != type)
        (at / "type").forbidden(fmt::format("{} type in annotation and field must match", what));
    else if (is_local && field.localhostprofile() != annotation->substr(kLocalhost.size()))
        (at / "localhostProfile")
            .forbidden(fmt::format("{} profile in annotation and field must match", what));
}

}  // namespace

void check_annotation_keys(const api::Labels& annotations, const Place& at) {
    constexpr std::size_t kMost = 256 << 10;
    std::size_t size = 0;
    for (const auto key : names_of(annotations)) {
        size += key.size() + annotations.at(std::string(key)).size();
        if (auto wrong = api::bad_qualified_name(base::to_lower(key)); !wrong.empty())
            at.invalid(key, std::move(wrong));
    }
    if (size > kMost) at.too_long(kMost);
}

api::Labels changed_annotations(const api::meta::ObjectMeta& now,
                                const api::meta::ObjectMeta& old) {
    api::Labels out;
    for (const auto& [key, value] : now.annotations())
        if (const auto had = old.annotations().find(key);
            had == old.annotations().end() || had->second != value)
            out[key] = value;
    return out;
}

void check_pod_annotations(const api::Labels& annotations, const core::PodSpec& pod,
                           const Place& at) {
    if (annotations.empty()) return;
    constexpr const char* kCost = "controller.kubernetes.io/pod-deletion-cost";
    const std::string* mirror = annotation_of(annotations, kMirrorPod);
    if (mirror != nullptr && pod.nodename().empty())
        at.key(kMirrorPod)
            .invalid(*mirror, "must set spec.nodeName if mirror pod annotation is set");
    const std::string* old =
        annotation_of(annotations, "scheduler.alpha.kubernetes.io/tolerations");
    if (old != nullptr && !old->empty()) check_old_tolerations(*old, at);
    if (const std::string* cost = annotation_of(annotations, kCost))
        check_deletion_cost(*cost, at.key(kCost));
    if (const std::string* profile = annotation_of(annotations, kSeccomp))
        check_seccomp(*profile, at / kSeccomp);
    std::set<std::string_view> containers;
    for_containers(pod, at, [&](const auto& c, const Place&) { containers.insert(c.name()); });
    for (const auto key : names_of(annotations)) {
        const std::string& value = annotations.at(std::string(key));
        if (key.starts_with(kSeccompOf)) check_seccomp(value, at / key);
        if (!key.starts_with(kAppArmorOf)) continue;
        const auto container = key.substr(kAppArmorOf.size());
        if (!containers.contains(container)) at.key(key).invalid(container, "container not found");
        check_app_armor(value, at.key(key));
    }
}

void check_profiles_agree(const api::Labels& annotations, const core::PodSpec& pod,
                          const Place& spec) {
    if (annotations.empty()) return;
    if (pod.securitycontext().has_seccompprofile())
        check_agrees(annotation_of(annotations, kSeccomp), pod.securitycontext().seccompprofile(),
                     "seccomp", spec / "securityContext" / "seccompProfile");
    const auto key_of = [](std::string_view prefix, const std::string& name) {
        return std::string(prefix) + name;
    };
    for_containers(pod, spec, [&](const auto& c, const Place& at) {
        const Place context = at / "securityContext";
        if (c.securitycontext().has_seccompprofile())
            check_agrees(annotation_of(annotations, key_of(kSeccompOf, c.name())),
                         c.securitycontext().seccompprofile(), "seccomp",
                         context / "seccompProfile");
    });
    if (pod.os().name() == "windows") return;
    for_containers(pod, spec, [&](const auto& c, const Place& at) {
        if (c.securitycontext().has_apparmorprofile())
            check_agrees(annotation_of(annotations, key_of(kAppArmorOf, c.name())),
                         c.securitycontext().apparmorprofile(), "apparmor",
                         at / "securityContext" / "appArmorProfile");
    });
}

void check_pod_annotations_update(const api::Labels& now, const api::Labels& old, const Place& at) {
    const auto name_of = [](std::string_view key) -> const char* {
        return key.starts_with(kAppArmorOf) ? "AppArmor annotations"
               : key == kMirrorPod          ? "mirror pod annotation"
                                            : nullptr;
    };
    std::map<std::string_view, const char*> fixed;
    for (const auto* side : {&old, &now})
        for (const auto& [key, value] : *side)
            if (const char* name = name_of(key)) fixed.emplace(key, name);
    for (const auto& [key, name] : fixed) {
        const std::string* before = annotation_of(old, std::string(key));
        const std::string* after = annotation_of(now, std::string(key));
        if (before == nullptr)
            at.key(key).forbidden(fmt::format("may not add {}", name));
        else if (after == nullptr || *before != *after)
            at.key(key).forbidden(fmt::format("may not remove or update {}", name));
    }
}

}  // namespace kinds
