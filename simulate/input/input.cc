#include "simulate/input/input.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/codec/scalars.h"
#include "api/object.h"

namespace simulate {
namespace {

void note_activity(const json::value& value, Input* input) {
    constexpr std::string_view kPastTimes[] = {"creationTimestamp", "lastHeartbeatTime",
                                               "lastScheduleTime", "lastTransitionTime",
                                               "renewTime"};
    if (const auto* items = value.if_array())
        for (const auto& item : *items)
            note_activity(item, input);
    if (!value.is_object()) return;
    for (const auto& [key, field] : value.get_object()) {
        if (!field.is_string() || std::ranges::count(kPastTimes, std::string_view(key)) == 0)
            note_activity(field, input);
        else if (const auto time = parse_calendar_time(field.get_string()))
            input->taken_at = std::max(input->taken_at.value_or(*time), *time);
    }
}

// Whether to load an object of a built-in kind. Removes what would call another server.
bool screen(InputObject* object, Caveats* caveats) {
    const std::string kind = object->kind();
    const auto note = [&](const char* why) { caveats->note(why, object->key()); };
    if (kind == "Event" || kind == "Lease" || kind == "ComponentStatus") return false;
    if (kind == "Secret") return note(kSecretsOmitted), false;
    if (kind.ends_with("WebhookConfiguration"))
        note("Admission webhooks are not called, and allow all unless their Service is down");
    if (kind == "Pod" && object->uid().empty() &&
        !api::string_at(object->value, "/metadata/annotations/helm.sh~1hook").empty())
        return note("The pods of Helm hooks and tests are not loaded"), false;
    // Redaction may leave these as numbers or lists.
    boost::system::error_code ec;
    if (auto* info = object->value.find_pointer("/status/nodeInfo", ec); info && info->is_object())
        for (const char* key : {"machineID", "systemUUID", "bootID"})
            info->get_object().erase(key);
    if (kind == "APIService") {
        if (!api::string_at(object->value, "/spec/service/name").empty())
            note("Aggregated API servers are not called");
        return false;
    }
    // Nothing would remove them, so a deleted node would stay and run its pods.
    if (kind == "Node" && object->metadata().erase("finalizers") > 0)
        note("The finalizers of these nodes are removed");
    if (kind == "CustomResourceDefinition") {
        note("The operators of these CRDs do not run");
        if (api::string_at(object->value, "/spec/conversion/strategy") == "Webhook") {
            note("Conversion webhooks are not called");
            object->value.at("spec").as_object().erase("conversion");
        }
    }
    return true;
}

// In JSON, these beta versions have the fields of their successors. Dumped objects have all their
// defaults, so they keep their meaning.
void upgrade_version(InputObject* object) {
    static const std::pair<RE2, const char*> kSuccessors[] = {
        {R"((extensions|apps)/v1beta\d (Deployment|ReplicaSet|DaemonSet|StatefulSet))", "apps/v1"},
        {"batch/v1beta1 CronJob", "batch/v1"},
        {"autoscaling/v2beta2 HorizontalPodAutoscaler", "autoscaling/v2"},
        {"policy/v1beta1 PodDisruptionBudget", "policy/v1"}};
    const std::string type = api::string_at(object->value, "/apiVersion") + " " + object->kind();
    for (const auto& [old, successor] : kSuccessors)
        if (RE2::FullMatch(type, old)) object->value.at("apiVersion") = successor;
    // There, an empty selector matches no pod.
    boost::system::error_code ec;
    if (auto* selector = object->value.find_pointer("/spec/selector", ec);
        type.starts_with("policy/v1beta1") && selector != nullptr && *selector == json::object())
        *selector = nullptr;
}

}  // namespace

std::string InputObject::key() const {
    return api::key_of(api::string_at(value, "/metadata/namespace"),
                       name().empty() ? api::string_at(value, "/metadata/generateName") : name());
}

std::string InputObject::home() const {
    const std::string stated = api::string_at(value, "/metadata/namespace");
    return stated.empty() ? "default" : stated;
}

std::string InputObject::id() const {
    return kind() + " " + api::key_of(home(), name());
}

bool InputObject::is_custom() const {
    const std::string version = api::string_at(value, "/apiVersion");
    const std::string group = version.substr(0, version.find('/'));
    return group.find('.') != std::string::npos &&
           std::ranges::count(api::all_resources(), group, &api::ResourceInfo::group) == 0;
}

void InputObject::drop_owners_except(const std::set<std::string>& uids) {
    auto* field = metadata().if_contains("ownerReferences");
    auto* owners = field != nullptr ? field->if_array() : nullptr;
    if (owners == nullptr) return;
    const auto is_missing = [&](const auto& owner) {
        return !uids.contains(api::string_at(owner, "/uid"));
    };
    owners->erase(std::remove_if(owners->begin(), owners->end(), is_missing), owners->end());
}

base::Status Input::add(json::value value, const std::string& origin) {
    InputObject object{std::move(value), origin};
    const std::string kind = object.kind();
    const std::string version = api::string_at(object.value, "/apiVersion");
    auto* items =
        kind.ends_with("List") ? object.value.get_object().if_contains("items") : &object.value;
    if (kind.ends_with("List")) ++lists[kind];
    // An empty list of them is information too.
    if (kind == "PodDisruptionBudgetList") ++seen;
    if (kind == "PodDisruptionBudgetList" ||
        (kind == "PodDisruptionBudget" && !object.uid().empty()))
        lists_pdbs = true;
    if (items != nullptr && items->is_null() && !kind.empty()) return {};
    if (items != nullptr && items->is_array()) {
        for (auto& item : items->get_array()) {
            // The items of a PodList, as the API returns it, do not repeat their type.
            if (auto* fields = item.if_object(); fields != nullptr && !fields->contains("kind")) {
                fields->emplace("kind", kind.substr(0, kind.rfind("List")));
                fields->emplace("apiVersion", version);
            }
            TRY_VOID(add(std::move(item), origin));
        }
        return {};
    }
    const bool gets_name =
        object.uid().empty() && !api::string_at(object.value, "/metadata/generateName").empty();
    if (kind.empty() || version.empty() || (object.name().empty() && !gets_name))
        return base::invalid_argument(origin +
                                      ": an object needs apiVersion, kind and metadata.name");
    ++seen;
    if (!object.uid().empty()) upgrade_version(&object);
    if ((!keeps_manifests || !object.uid().empty()) &&
        api::find_kind(api::string_at(object.value, "/apiVersion"), kind) != nullptr) {
        if (!object.uid().empty()) note_activity(object.value, this);
        if (!screen(&object, &caveats)) return {};
    }
    object.origin += fmt::format(": {} {}", kind, object.key());
    object.metadata().erase("managedFields");
    object.metadata().erase("resourceVersion");
    objects.push_back(std::move(object));
    return {};
}

base::Result<std::chrono::system_clock::time_point> parse_calendar_time(std::string_view text) {
    constexpr std::int64_t kYear2200 = 7'258'118'400;
    TRY(const auto time, api::codec::parse_rfc3339(text, false));
    if (time.seconds < 0 || time.seconds > kYear2200)
        return base::invalid_argument("must be between 1970 and 2200");
    return std::chrono::system_clock::time_point(std::chrono::seconds(time.seconds));
}

}  // namespace simulate
