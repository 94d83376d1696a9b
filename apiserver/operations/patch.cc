#include "apiserver/operations/patch.h"

#include <fmt/format.h>

#include "api/codec/bounded.h"
#include "api/codec/duplicates.h"
#include "api/patch/patch.h"
#include "api/patch/scope.h"
#include "api/status.h"
#include "apiserver/registry/identity.h"
#include "base/bytes.h"
#include "api/kinds/empty_lists.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

namespace {

base::Result<boost::json::value> patched_value(const api::Message& object,
                                               const api::TypeMeta& type, api::PatchType patch_type,
                                               boost::json::value patch, api::Budget budget) {
    auto before = api::to_value(object, type);
    if (patch_type == api::PatchType::kJson)
        return api::json_patch(before, patch, api::OnFailedTest::kError, budget);
    if (patch_type == api::PatchType::kMerge) return api::merge_patch(std::move(before), patch);
    return api::strategic_merge_patch(std::move(before), std::move(patch), object.GetDescriptor(),
                                      budget);
}

// Only `scope` goes through JSON. If the patch is wrong, the result is false, and `object` has lost
// only the lists that the patch replaces.
bool patch_within(api::Message* object, const api::Message& current, const api::PatchScope& scope,
                  api::PatchType patch_type, boost::json::value patch, api::JsonProblems* problems,
                  api::Budget& budget) {
    const std::unique_ptr<api::Message> before(object->New());
    const std::unique_ptr<api::Message> after(object->New());
    scope.clear_replaced(object);
    scope.swap(object, before.get());
    const auto patched = patched_value(*before, {}, patch_type, std::move(patch), budget);
    const bool right = patched && api::from_json(api::json_text(*patched), after.get(), nullptr,
                                                 problems, &budget);
    scope.swap(object, (right ? after : before).get());
    if (!right) return false;
    if (kinds::resolve_empty_lists(*patched, current, object)) return true;
    scope.swap(object, before.get());
    return false;
}

// `problems` has the duplicate fields of a JSON patch. This adds the unknown ones.
void check_operations(const boost::json::value& patch, api::JsonProblems* problems) {
    api::JsonProblems unknown;
    for (std::size_t i = 0; patch.is_array() && i < patch.get_array().size(); ++i)
        if (const auto* operation = patch.get_array()[i].if_object())
            for (const auto& member : *operation)
                if (const std::string_view key = member.key();
                    key != "op" && key != "path" && key != "from" && key != "value" &&
                    unknown.size() < api::kMaxProblems)
                    unknown.push_back(fmt::format("unknown field \"[{}].{}\"", i,
                                                  key.substr(0, api::kMaxProblemPath)));
    problems->insert(problems->begin(), unknown.begin(), unknown.end());
    for (auto& problem : *problems)
        problem.insert(0, "json patch ");
}

base::Error no_object(const boost::json::value& patched, std::string_view why) {
    return api::invalid(
        api::TypeMeta{}, "",
        {api::FieldError::invalid("patch", api::json_text(patched), std::string(why))});
}

// Upstream converts the result of a strategic merge without JSON, and so has other words for a
// value in the place of a map or a list. Ours follow, because they name the field.
std::string as_strategic_fault(const std::string& why) {
    constexpr std::string_view kPrefix = "json: cannot unmarshal ";
    const bool is_map = base::contains(why, " of type map[");
    if (!why.starts_with(kPrefix) || (!is_map && !base::contains(why, " of type []"))) return why;
    const auto found = why.substr(kPrefix.size(), why.find(' ', kPrefix.size()) - kPrefix.size());
    return fmt::format("cannot restore {} from {}: {}", is_map ? "map" : "slice",
                       found == "number"   ? "int64"
                       : found == "array"  ? "slice"
                       : found == "object" ? "map"
                                           : found,
                       why);
}

// What custom objects are, they say themselves.
base::Status check_type(const api::TypeMeta& got, const api::TypeMeta& type,
                        const boost::json::value& patched, const api::meta::ObjectMeta& m,
                        const std::string& name) {
    for (const auto& [value, field] :
         {std::pair(&got.kind, "Kind"), {&got.api_version, "apiVersion"}})
        if (value->empty())
            return no_object(patched, fmt::format("Object '{}' is missing in '{}'", field,
                                                  api::json_text(patched)));
    TRY_VOID(match_name(name, m));
    std::vector<api::FieldError> errors;
    const auto compare = [&](const char* field, const std::string& is, const std::string& must) {
        if (is != must) errors.push_back(api::FieldError::invalid(field, is, "must be " + must));
    };
    compare("kind", got.kind, type.kind);
    compare("apiVersion", got.api_version, type.api_version);
    if (errors.empty()) return {};
    return api::invalid(got, name, errors);
}

}  // namespace

base::Result<std::unique_ptr<api::Message>> apply_patch(
    const api::Message& current, api::TypeMeta type, api::PatchType patch_type,
    std::string_view body, api::JsonProblems* problems, api::Budget budget) {
    api::Budget patch_budget = budget;
    auto parsed = api::parse_json(body, problems, &patch_budget);
    if (patch_budget.exceeded()) return patch_budget.error();
    if (!parsed) return api::bad_request("error decoding patch: " + parsed.error().message);
    auto& patch = *parsed;
    if (problems != nullptr && patch_type == api::PatchType::kJson)
        check_operations(patch, problems);
    // RFC 7386 would have it replace the whole object.
    if (patch_type == api::PatchType::kMerge && !patch.is_object())
        return api::bad_request("error decoding patch: expected an object");
    auto out = api::clone(current);
    // managedFields make much JSON, and who sends none keeps those that are there.
    if (body.find("managedFields") == body.npos)
        api::mutable_meta(out.get())->clear_managedfields();
    const auto scope =
        patch_type == api::PatchType::kJson ? std::nullopt : api::PatchScope::of(patch, current);
    if (scope) {
        api::Budget for_scope = budget;
        if (patch_within(out.get(), current, *scope, patch_type, std::move(patch), problems,
                         for_scope))
            return out;
        if (for_scope.exceeded()) return for_scope.error();
        // Refusals show the whole object.
        TRY(patch, api::parse_json(body, budget));
    }
    TRY(const auto patched, patched_value(*out, type, patch_type, std::move(patch), budget));
    api::TypeMeta got;
    auto decoded = api::from_json(api::json_text(patched), out.get(), &got, problems, &budget);
    if (budget.exceeded()) return budget.error();
    if (!decoded)
        return no_object(patched, patch_type == api::PatchType::kStrategic
                                      ? as_strategic_fault(decoded.error().message)
                                      : decoded.error().message);
    if (out->GetDescriptor()->full_name() == api::kCustomObject)
        TRY_VOID(check_type(got, type, patched, api::meta_of(*out), api::meta_of(current).name()));
    TRY_VOID(kinds::resolve_empty_lists(patched, current, out.get()));
    return out;
}

bool ignores_spec(api::PatchType patch_type, std::string_view body) {
    return patch_type != api::PatchType::kJson && !base::contains(body, "spec\"") &&
           body.find("\\u") == body.npos && body.find("$patch") == body.npos &&
           body.find("$retainKeys") == body.npos;
}

Registry::Transform patch_with(const api::ResourceInfo& resource, api::PatchType patch_type,
                               std::string body,
                               std::function<base::Status(const api::JsonProblems&)> judge) {
    return [&resource, patch_type, body = std::move(body), judge = std::move(judge)](
               const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        api::JsonProblems problems;
        const api::TypeMeta type{resource.api_version(), std::string(resource.kind)};
        api::Budget budget;
        budget.allow_for(resource);
        budget.allow_for(current);
        TRY(auto out, apply_patch(current, type, patch_type, body, &problems, budget));
        TRY_VOID(kinds::rules_of(resource).read(resource, out.get(), &problems,
                                                api::structural::Nulls::kDrop));
        if (judge) TRY_VOID(judge(problems));
        auto* m = api::mutable_meta(out.get());
        TRY_VOID(match_namespace(resource, api::meta_of(current).namespace_(), m));
        TRY_VOID(match_name(api::meta_of(current).name(), *m));
        TRY_VOID(check_version_is_said(resource, *m));
        // A patch that does not speak of the version is applied to whatever is there.
        if (m->resourceversion() == api::meta_of(current).resourceversion())
            m->clear_resourceversion();
        // Only in an update is the UID a precondition.
        if (m->resourceversion().empty() && !m->uid().empty() &&
            m->uid() != api::meta_of(current).uid())
            return api::invalid(
                resource, m->name(),
                {api::FieldError::invalid("metadata.uid", m->uid(), "field is immutable")});
        return out;
    };
}

}  // namespace apiserver
