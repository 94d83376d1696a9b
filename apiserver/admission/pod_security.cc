// PodSecurity: labels of a namespace say which of the Pod Security Standards its pods have to meet,
// of which their writers are warned, and which the audit log looks at.

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/proto/apps_v1.pb.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/audit/trail.h"
#include "api/kinds/core/pod_security.h"
#include "api/kinds/place.h"

namespace apiserver {

namespace core = api::core;
using kinds::SecurityStandard;
using Level = SecurityStandard::Level;

namespace {

struct Policy {
    SecurityStandard enforced;
    SecurityStandard warned;
    SecurityStandard audited;
    std::vector<api::FieldError> errors;
};

// Reads a mode's two labels. Answers whether the level is there, and one.
bool read_mode(const api::Labels& labels, const std::string& mode, Level if_wrong,
               SecurityStandard* out, std::vector<api::FieldError>* errors) {
    const std::string key = "pod-security.kubernetes.io/" + mode;
    const auto refuse = [&](const std::string& label, const std::string& value,
                            const base::Error& error) {
        errors->push_back(
            api::FieldError::invalid("metadata.labels[" + label + "]", value, error.message));
    };
    bool has_level = false;
    if (const auto it = labels.find(key); it != labels.end()) {
        const auto level = kinds::parse_security_level(it->second);
        out->level = level ? *level : if_wrong;
        has_level = level.has_value();
        if (!level) refuse(key, it->second, level.error());
    }
    if (const auto it = labels.find(key + "-version"); it != labels.end()) {
        const auto version = kinds::parse_security_version(it->second);
        out->minor = version ? *version : SecurityStandard::kLatest;
        if (!version) refuse(key + "-version", it->second, version.error());
    }
    return has_level;
}

Policy policy_of(const Admitting& write, const api::Labels& labels) {
    const PodSecurityConfig& defaults = write.config().pod_security;
    Policy out{defaults.enforce, defaults.warn, defaults.audit, {}};
    const bool enforces =
        read_mode(labels, "enforce", Level::kRestricted, &out.enforced, &out.errors);
    read_mode(labels, "audit", Level::kPrivileged, &out.audited, &out.errors);
    read_mode(labels, "warn", Level::kPrivileged, &out.warned, &out.errors);
    // Who is refused pods is warned of what would make them.
    if (enforces && !labels.contains("pod-security.kubernetes.io/warn") &&
        out.enforced.level > out.warned.level) {
        out.warned.level = out.enforced.level;
        if (!labels.contains("pod-security.kubernetes.io/warn-version"))
            out.warned.minor = out.enforced.minor;
    }
    return out;
}

Policy policy_for(const Admitting& write) {
    const auto& namespaces = api::resource_of<core::Namespace>();
    const auto found =
        write.caches().of(namespaces).find(namespaces.storage_key("", write.write.namespace_name));
    return found ? policy_of(write, api::meta_of(*found->object()).labels()) : policy_of(write, {});
}

bool is_exempt_pod(const Admitting& write, const core::PodSpec& pod) {
    const PodSecurityConfig& config = write.config().pod_security;
    const char* reason = nullptr;
    if (config.exempt_namespaces.contains(write.write.namespace_name))
        reason = "namespace";
    else if (config.exempt_users.contains(write.context.user.name))
        reason = "user";
    else if (config.exempt_runtime_classes.contains(pod.runtimeclassname()))
        reason = "runtimeClass";
    if (reason != nullptr && write.context.trail != nullptr)
        write.context.trail->annotate("pod-security.kubernetes.io/exempt", reason);
    return reason != nullptr;
}

// Returns whether the Namespace that is written is exempt, and warns if its labels ask for more.
bool warn_if_exempt(const Admitting& write, const Policy& policy) {
    if (!write.config().pod_security.exempt_namespaces.contains(write.write.name)) return false;
    const auto& labels = api::meta_of(write.subject()).labels();
    std::string ignored;
    const auto add = [&](const std::string& mode, const SecurityStandard& standard) {
        if (standard.level != Level::kPrivileged &&
            labels.contains("pod-security.kubernetes.io/" + mode))
            ignored += (ignored.empty() ? "" : ", ") + mode + "=" + standard.to_string();
    };
    add("enforce", policy.enforced);
    add("audit", policy.audited);
    add("warn", policy.warned);
    if (!ignored.empty())
        write.warn(fmt::format(
            "namespace \"{}\" is exempt from Pod Security, and the policy ({}) will be ignored",
            write.write.name, ignored));
    return true;
}

// Of a pod or a template; "" when it meets the standard.
template <class T>
std::string complaint(const SecurityStandard& standard, const T& pod) {
    const auto found =
        kinds::security_violations(standard, pod.metadata().annotations(), pod.spec());
    return found.empty() ? ""
                         : fmt::format("PodSecurity \"{}\": {}", standard.to_string(),
                                       kinds::in_words(found));
}

template <class T>
void warn(const Admitting& write, const Policy& policy, const T& pod) {
    if (const auto why = complaint(policy.warned, pod); !why.empty())
        write.warn("would violate " + why);
}

template <class T>
void annotate(const Admitting& write, const Policy& policy, const T& pod) {
    if (write.context.trail == nullptr) return;
    if (const auto why = complaint(policy.audited, pod); !why.empty())
        write.context.trail->annotate("pod-security.kubernetes.io/audit-violations",
                                      "would violate " + why);
}

using Images = std::map<std::string_view, std::string_view>;

// Of a pod that exists only images change, and what is added for debugging.
Images images_of(const core::PodSpec& pod) {
    Images out;
    for (const auto* list : {&pod.containers(), &pod.initcontainers()})
        for (const auto& c : *list)
            out.emplace(c.name(), c.image());
    for (const auto& c : pod.ephemeralcontainers())
        out.emplace(c.ephemeralcontainercommon().name(), c.ephemeralcontainercommon().image());
    return out;
}

// The pods that a namespace has already, told of by what is wrong with them.
base::Awaitable<void> warn_of_pods(Admitting write, SecurityStandard standard) {
    const auto& pods = api::resource_of<core::Pod>();
    std::vector<CachedPtr> all;
    write.caches().of(pods).for_each(pods.storage_key(write.write.name, ""),
                                     [&](const CachedPtr& cached) {
                                         all.push_back(cached);
                                         return true;
                                     });
    const auto& exempt = write.config().pod_security.exempt_runtime_classes;
    std::map<std::string, std::set<std::string>> by_reason;
    for (const CachedPtr& cached : all) {
        if (base::turn_is_over()) co_await base::yield();
        const auto pod = api::as<core::Pod>(cached->object());
        if (exempt.contains(pod->spec().runtimeclassname())) continue;
        std::string reasons;
        for (const auto& [reason, detail] :
             kinds::security_violations(standard, pod->metadata().annotations(), pod->spec()))
            reasons += (reasons.empty() ? "" : ", ") + reason;
        if (!reasons.empty()) by_reason[reasons].insert(pod->metadata().name());
    }
    if (by_reason.empty()) co_return;
    write.warn(fmt::format(
        "existing pods in namespace \"{}\" violate the new PodSecurity enforce level \"{}\"",
        write.write.name, standard.to_string()));
    std::set<std::string> lines;
    for (const auto& [reasons, names] : by_reason) {
        const std::size_t others = names.size() - 1;
        const std::string more =
            others == 0 ? "" : fmt::format(" (and {} other pod{})", others, others == 1 ? "" : "s");
        lines.insert(fmt::format("{}{}: {}", *names.begin(), more, reasons));
    }
    for (const auto& line : lines)
        write.warn(line);
}

// Null for what makes no pods.
const core::PodTemplateSpec* template_of(const api::Message& object) {
    const auto* type = object.GetDescriptor();
    const auto as_spec = [&]<class T>(const T*) -> const core::PodTemplateSpec* {
        return type == T::descriptor() ? &api::as<T>(object).spec().template_() : nullptr;
    };
    if (type == core::PodTemplate::descriptor())
        return &api::as<core::PodTemplate>(object).template_();
    if (type == api::batch::CronJob::descriptor())
        return &api::as<api::batch::CronJob>(object).spec().jobtemplate().spec().template_();
    for (const auto* found : {as_spec(static_cast<const api::apps::Deployment*>(nullptr)),
                              as_spec(static_cast<const api::apps::ReplicaSet*>(nullptr)),
                              as_spec(static_cast<const api::apps::StatefulSet*>(nullptr)),
                              as_spec(static_cast<const api::apps::DaemonSet*>(nullptr)),
                              as_spec(static_cast<const api::batch::Job*>(nullptr)),
                              as_spec(static_cast<const core::ReplicationController*>(nullptr))})
        if (found != nullptr) return found;
    return nullptr;
}

}  // namespace

base::Status check_new_security_labels(const Admitting& write) {
    const Policy policy = policy_of(write, write.object_as<core::Namespace>()->metadata().labels());
    if (!policy.errors.empty())
        return api::invalid(write.resource, write.write.name, policy.errors);
    warn_if_exempt(write, policy);
    return {};
}

base::Task<void> check_security_labels(Admitting write) {
    const Policy now = policy_of(write, write.object_as<core::Namespace>()->metadata().labels());
    const Policy old = policy_of(write, write.old_as<core::Namespace>()->metadata().labels());
    const bool same_errors = std::ranges::equal(
        now.errors, old.errors, {}, &api::FieldError::to_string, &api::FieldError::to_string);
    if (!now.errors.empty() && !same_errors)
        co_return api::invalid(write.resource, write.write.name, now.errors);
    const bool is_laxer =
        now.enforced.minor == old.enforced.minor && now.enforced.level <= old.enforced.level;
    if (now.enforced.level != Level::kPrivileged && !is_laxer && !warn_if_exempt(write, now))
        co_await warn_of_pods(write, now.enforced);
    co_return base::Status();
}

base::Status check_pod_security(const Admitting& write) {
    const std::string& part = write.write.subresource;
    if (part == "status" || part == "binding") return {};
    const auto& pod = *write.object_as<core::Pod>();
    if (is_exempt_pod(write, pod.spec())) return {};
    const auto* old = write.old_as<core::Pod>();
    if (old != nullptr && images_of(pod.spec()) == images_of(old->spec())) return {};
    const Policy policy = policy_for(write);
    if (write.context.trail != nullptr)
        write.context.trail->annotate("pod-security.kubernetes.io/enforce-policy",
                                      policy.enforced.to_string());
    annotate(write, policy, pod);
    if (const auto why = complaint(policy.enforced, pod); !why.empty())
        return write.refuse("violates " + why);
    warn(write, policy, pod);
    return {};
}

base::Status check_privileged_containers(const Admitting& write) {
    const std::string& part = write.write.subresource;
    if (write.config().options.allow_privileged || (!part.empty() && part != "ephemeralcontainers"))
        return {};
    const auto* pods = template_of(write.subject());
    if (pods == nullptr && write.subject().GetDescriptor() != core::Pod::descriptor()) return {};
    const core::PodSpec& spec = pods ? pods->spec() : write.object_as<core::Pod>()->spec();
    const char* path = pods ? "spec.template.spec" : "spec";
    if (write.resource.kind == "PodTemplate") path = "template.spec";
    if (write.resource.kind == "CronJob") path = "spec.jobTemplate.spec.template.spec";
    kinds::FieldErrors errors;
    const auto check = [&](const char* list, int i, const auto& container) {
        if (container.securitycontext().privileged())
            ((kinds::Place(path, &errors) / list)[i] / "securityContext" / "privileged")
                .forbidden("disallowed by cluster policy");
    };
    for (int i = 0; i < spec.containers_size(); ++i)
        check("containers", i, spec.containers(i));
    for (int i = 0; i < spec.initcontainers_size(); ++i)
        check("initContainers", i, spec.initcontainers(i));
    for (int i = 0; i < spec.ephemeralcontainers_size(); ++i)
        check("ephemeralContainers", i, spec.ephemeralcontainers(i).ephemeralcontainercommon());
    return errors.empty() ? base::Status() : api::invalid(write.resource, write.write.name, errors);
}

base::Status warn_of_pod_security(const Admitting& write) {
    const auto* pods = template_of(*write.write.object);
    if (pods == nullptr || is_exempt_pod(write, pods->spec())) return {};
    const Policy policy = policy_for(write);
    annotate(write, policy, *pods);
    warn(write, policy, *pods);
    return {};
}

}  // namespace apiserver
