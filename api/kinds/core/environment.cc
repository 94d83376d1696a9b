#include "api/kinds/core/environment.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/quantity.h"
#include "api/release.h"
#include "base/ascii.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

void check_source(const core::EnvVarSource& source, const Place& at, const CheckedPod& pod) {
    int sources = 0;
    const auto has = [&sources](bool is_set) {
        sources += is_set ? 1 : 0;
        return is_set;
    };
    const auto check_key = [](const auto& ref, const Place& place) {
        (place / "name").obeys(ref.localobjectreference().name(), api::bad_dns1123_subdomain);
        (place / "key").needs(ref.key(), api::bad_config_map_key);
    };
    if (has(source.has_fieldref()))
        check_field_reference(source.fieldref(), at / "fieldRef",
                              {"metadata.name", "metadata.namespace", "metadata.uid",
                               "spec.nodeName", "spec.serviceAccountName", "status.hostIP",
                               "status.hostIPs", "status.podIP", "status.podIPs"});
    if (has(source.has_resourcefieldref()))
        check_resource_reference(source.resourcefieldref(), at / "resourceFieldRef", false);
    if (has(source.has_configmapkeyref()))
        check_key(source.configmapkeyref(), at / "configMapKeyRef");
    if (has(source.has_secretkeyref())) check_key(source.secretkeyref(), at / "secretKeyRef");
    if (has(source.has_filekeyref())) {
        const auto& ref = source.filekeyref();
        const Place place = at / "fileKeyRef";
        (place / "key").needs(ref.key(), api::bad_env_name);
        const Place name = place / "volumeName";
        name.needs(ref.volumename(), api::bad_dns1123_label);
        const auto volume = pod.volumes.find(ref.volumename());
        if (volume == pod.volumes.end())
            name.not_found(ref.volumename());
        else if (volume->second == nullptr || !volume->second->has_emptydir())
            name.invalid(ref.volumename(), "referenced volume must be of type emptyDir");
        (place / "path").needs(ref.path(), bad_back_steps);
    }
    if (sources == 0)
        at.invalid("",
                   "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`" +
                       std::string(api::is_enabled("EnvFiles") ? ", `secretKeyRef` or `fileKeyRef`"
                                                               : " or `secretKeyRef`"));
    if (sources > 1) at.invalid("", "may not have more than one field specified at a time");
}

template <class Container>
void check_variables(const Container& c, const Place& at, const CheckedPod& pod) {
    for (int i = 0; i < c.env_size(); ++i) {
        const auto& variable = c.env(i);
        const Place one = (at / "env")[i];
        (one / "name").needs(variable.name(), api::bad_env_name);
        if (!variable.has_valuefrom()) continue;
        if (!variable.value().empty())
            (one / "valueFrom").invalid("", "may not be specified when `value` is not empty");
        else
            check_source(variable.valuefrom(), one / "valueFrom", pod);
    }
    const Place from = at / "envFrom";
    for (int i = 0; i < c.envfrom_size(); ++i) {
        const auto& source = c.envfrom(i);
        if (!source.prefix().empty())
            (from[i] / "prefix").obeys(source.prefix(), api::bad_env_name);
        const auto check = [&](const auto& ref, const char* field) {
            const std::string& name = ref.localobjectreference().name();
            const Place place = from[i] / field / "name";
            // A name that is to be completed may end so.
            if (name.ends_with('-'))
                place.obeys(name + "a", api::bad_dns1123_subdomain);
            else
                place.needs(name, api::bad_dns1123_subdomain);
        };
        if (source.has_configmapref()) check(source.configmapref(), "configMapRef");
        if (source.has_secretref()) check(source.secretref(), "secretRef");
        if (!source.has_configmapref() && !source.has_secretref())
            from.invalid("", "must specify one of: `configMapRef` or `secretRef`");
        if (source.has_configmapref() && source.has_secretref())
            from.invalid("", "may not have more than one field specified at a time");
    }
}

}  // namespace

void check_environment(const core::Container& c, const Place& at, const CheckedPod& pod) {
    check_variables(c, at, pod);
}

void check_environment(const core::EphemeralContainerCommon& c, const Place& at,
                       const CheckedPod& pod) {
    check_variables(c, at, pod);
}

void check_field_reference(const core::ObjectFieldSelector& reference, const Place& at,
                           Place::Words allowed) {
    const std::string& path = reference.fieldpath();
    const Place field = at / "fieldPath";
    if (reference.apiversion().empty()) return (at / "apiVersion").required();
    if (path.empty()) return field.required();
    const std::string failed = "error converting fieldPath: ";
    if (reference.apiversion() != "v1")
        return field.invalid(path, failed + "unsupported pod version: " + reference.apiversion());
    const auto bracket = path.find("['");
    if (bracket != path.npos && path.ends_with("']")) {
        const std::string of = path.substr(0, bracket);
        std::string key = path.substr(bracket + 2, path.size() - bracket - 4);
        if (of != "metadata.annotations" && of != "metadata.labels")
            return field.invalid(path, failed + "field label does not support subscript: " + path);
        if (of == "metadata.annotations") key = base::to_lower(key);
        at.obeys(key, api::bad_qualified_name);
        return;
    }
    constexpr const char* kKnown[] = {
        "metadata.annotations", "metadata.labels",    "metadata.name",
        "metadata.namespace",   "metadata.uid",       "spec.nodeName",
        "spec.restartPolicy",   "spec.schedulerName", "spec.serviceAccountName",
        "status.hostIP",        "status.hostIPs",     "status.phase",
        "status.podIP",         "status.podIPs"};
    const std::string name = path == "spec.host" ? "spec.nodeName" : path;
    if (std::ranges::find(kKnown, name) == std::end(kKnown))
        return field.invalid(path, failed + "field label not supported: " + path);
    field.is_one_of(name, allowed);
}

void check_resource_reference(const core::ResourceFieldSelector& reference, const Place& at,
                              bool needs_container) {
    const std::string& name = reference.resource();
    if (needs_container && reference.containername().empty())
        return (at / "containerName").required();
    if (name.empty()) return (at / "resource").required();
    const std::string_view plain = std::string_view(name).substr(name.find('.') + 1);
    const bool is_huge = plain.starts_with("hugepages-");
    if (!is_huge &&
        !(at / "resource")
             .is_one_of(name, {"limits.cpu", "limits.ephemeral-storage", "limits.memory",
                               "requests.cpu", "requests.ephemeral-storage", "requests.memory"}))
        return;
    const api::Quantity divisor = api::Quantity::from(reference.divisor());
    if (divisor.is_zero()) return;
    const auto is_one_of = [&divisor](Place::Words units) {
        return std::ranges::any_of(
            units, [&](const char* unit) { return *api::Quantity::parse(unit) == divisor; });
    };
    if (plain == "cpu") {
        if (!is_one_of({"1m", "1"}))
            (at / "divisor")
                .invalid(name,
                         "only divisor's values 1m and 1 are supported with the cpu resource");
        return;
    }
    if (is_one_of(
            {"1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"}))
        return;
    const char* what = is_huge             ? "hugepages"
                       : plain == "memory" ? "memory"
                                           : "local ephemeral storage";
    (at / "divisor")
        .invalid(name, fmt::format("only divisor's values 1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, "
                                   "1Gi, 1Ti, 1Pi, 1Ei are supported with the {} resource",
                                   what));
}

}  // namespace kinds
