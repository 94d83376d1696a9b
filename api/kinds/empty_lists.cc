#include "api/kinds/empty_lists.h"

#include <re2/re2.h>

#include <algorithm>
#include <boost/json/value.hpp>

#include "api/codec/bounded.h"
#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/release.h"
#include "api/schema/apply/field_set.h"
#include "api/status.h"

namespace kinds {
namespace {

struct OwnedList {
    std::string_view kind;
    const char* name;
    bool is_in_spec = false;
};
// Upstream's empty object has null for these, so [] is a change.
constexpr OwnedList kOwnedLists[] = {
    {.kind = "CSINode", .name = "drivers", .is_in_spec = true},
    {.kind = "ClusterRole", .name = "rules"},
    {.kind = "EndpointSlice", .name = "endpoints"},
    {.kind = "EndpointSlice", .name = "ports"},
    {.kind = "LimitRange", .name = "limits", .is_in_spec = true},
    {.kind = "Role", .name = "rules"},
};
constexpr std::string_view kAutoscalerKind = "HorizontalPodAutoscaler";
constexpr std::string_view kResourceSliceKind = "ResourceSlice";

const boost::json::array* find_list(const boost::json::value& source, std::string_view pointer) {
    boost::system::error_code missing;
    const auto* value = source.find_pointer(pointer, missing);
    return value == nullptr ? nullptr : value->if_array();
}

bool is_empty_list(const boost::json::value& source, std::string_view pointer) {
    const auto* list = find_list(source, pointer);
    return list != nullptr && list->empty();
}

base::Status validate_empty_lists(const boost::json::value& source, const api::Message& object) {
    const auto* type = object.GetDescriptor();
    const auto invalid = [&](const char* api_version, const api::FieldError& error) {
        return api::invalid(
            api::TypeMeta{.api_version = api_version, .kind = std::string(type->name())},
            api::meta_of(object).name(), {error});
    };
    if (type->full_name() == "k8s.io.api.autoscaling.v2.HorizontalPodAutoscaler") {
        for (const std::string direction : {"scaleUp", "scaleDown"})
            if (is_empty_list(source, "/spec/behavior/" + direction + "/policies"))
                return invalid("autoscaling/v2",
                               api::FieldError::required("spec.behavior." + direction + ".policies",
                                                         "must specify at least one Policy"));
    } else if (type->name() == kResourceSliceKind && api::is_enabled("DRAPartitionableDevices")) {
        const auto* devices = find_list(source, "/spec/devices");
        const auto* counters = find_list(source, "/spec/sharedCounters");
        if (devices != nullptr && counters != nullptr && (devices->empty() || counters->empty()))
            return invalid("resource.k8s.io/v1",
                           api::FieldError::invalid(
                               "spec", "", "only one of `sharedCounters` or `devices` is allowed"));
    }
    return {};
}

}  // namespace

bool may_have_empty_list(std::string_view body) {
    static const RE2 kPattern(
        R"re("(?:managedFields|resourceClaimStatuses|policies|devices|sharedCounters)")re"
        R"re(\s*:\s*\[\s*\])re");
    return RE2::PartialMatch({body.data(), body.size()}, kPattern);
}

base::Result<std::string> owned_empty_lists(const api::ResourceInfo& resource,
                                            std::string_view body, const api::Message& object) {
    static const RE2 kEmpty(R"re(\[\s*\])re");
    const bool matters = resource.kind == kAutoscalerKind || resource.kind == kResourceSliceKind ||
                         std::ranges::count(kOwnedLists, resource.kind, &OwnedList::kind) > 0;
    if (!matters || resource.custom != nullptr || api::is_envelope(body) ||
        !RE2::PartialMatch({body.data(), body.size()}, kEmpty))
        return std::string();
    const boost::json::value source =
        api::parse_json(body, api::response_budget()).value_or(nullptr);
    api::apply::FieldSet owned;
    for (const auto& [kind, name, is_in_spec] : kOwnedLists) {
        const std::string parent = is_in_spec ? "/spec/" : "/";
        if (kind != resource.kind || !is_empty_list(source, parent + name)) continue;
        api::apply::Path path;
        if (is_in_spec) path.push_back({.text = "spec"});
        path.push_back({.text = name});
        owned.insert(path);
    }
    TRY_VOID(validate_empty_lists(source, object));
    return owned.to_json();
}

base::Status resolve_empty_lists(const boost::json::value& source, const api::Message& current,
                                 api::Message* object) {
    // One empty entry is the other form of a reset.
    if (is_empty_list(source, "/metadata/managedFields"))
        api::mutable_meta(object)->add_managedfields();
    if (object->GetDescriptor() != api::core::Pod::descriptor())
        return validate_empty_lists(source, *object);
    auto* pod = static_cast<api::core::Pod*>(object);
    const auto& claims = api::as<api::core::Pod>(current).status().resourceclaimstatuses();
    if (!claims.empty() && pod->status().resourceclaimstatuses().empty() &&
        !is_empty_list(source, "/status/resourceClaimStatuses"))
        *pod->mutable_status()->mutable_resourceclaimstatuses() = claims;
    return {};
}

}  // namespace kinds
