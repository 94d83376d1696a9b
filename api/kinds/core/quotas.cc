// What namespaces may use: resource quotas, and limit ranges for each of their objects.

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/field_errors.h"
#include "api/names.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/amounts.h"
#include "api/kinds/core/core.h"
#include "api/kinds/core/resources.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;
using api::Quantity;
using Amounts = google::protobuf::Map<std::string, Amount>;

namespace {

// --- quotas

constexpr const char* kScopes[] = {"Terminating",          "NotTerminating",
                                   "BestEffort",           "NotBestEffort",
                                   "PriorityClass",        "CrossNamespacePodAffinity",
                                   "VolumeAttributesClass"};

bool is_scope(std::string_view name) {
    return std::ranges::find(kScopes, name) != std::end(kScopes);
}

// Whether what a scope names is counted by a resource.
bool fits(std::string_view scope, std::string_view resource) {
    constexpr std::string_view kCompute[] = {"cpu",           "memory",       "limits.cpu",
                                             "limits.memory", "requests.cpu", "requests.memory"};
    if (!is_scope(scope)) return true;
    if (scope == "VolumeAttributesClass")
        return resource == "persistentvolumeclaims" || resource == "requests.storage";
    return resource == "pods" ||
           (scope != "BestEffort" && std::ranges::find(kCompute, resource) != std::end(kCompute));
}

// The others fit any scope.
std::vector<std::string_view> standard_resources(const core::ResourceQuotaSpec& spec) {
    std::vector<std::string_view> out;
    std::ranges::copy_if(names_of(spec.hard()), std::back_inserter(out), is_quota_resource);
    return out;
}

void check_amounts(const Amounts& amounts, const Place& at) {
    for (const auto name : names_of(amounts)) {
        check_quota_name(name, at.key(name));
        check_amount(name, amounts.at(std::string(name)), at.key(name));
    }
}

void check_conflicts(const std::set<std::string_view>& scopes, const std::string& shown,
                     const Place& at) {
    constexpr std::pair<const char*, const char*> kConflicts[] = {
        {"BestEffort", "NotBestEffort"}, {"Terminating", "NotTerminating"}};
    for (const auto& [one, other] : kConflicts)
        if (scopes.contains(one) && scopes.contains(other))
            at.invalid_json(shown, "conflicting scopes");
}

// `shown`: what is refused where scopes do not fit.
void check_scopes(const core::ResourceQuotaSpec& spec, const Place& at) {
    const auto all = api::to_value(spec);
    const auto* listed = all.as_object().if_contains("scopes");
    if (listed == nullptr) return;
    const std::string shown = api::json_text(*listed);
    const auto resources = standard_resources(spec);
    for (const auto& scope : spec.scopes()) {
        if (!api::has_room(at.errors())) return;
        if (!is_scope(scope)) at.invalid_json(shown, "unsupported scope");
        for (const auto resource : resources)
            if (!fits(scope, resource) && api::has_room(at.errors()))
                at.invalid_json(shown, "unsupported scope applied to resource");
    }
    check_conflicts({spec.scopes().begin(), spec.scopes().end()}, shown, at);
}

void check_scope_operator(const core::ScopedResourceSelectorRequirement& r, const Place& at) {
    const std::string& op = r.operator_();
    const bool has_values = r.scopename() == "PriorityClass" ||
                            r.scopename() == "VolumeAttributesClass" || !is_scope(r.scopename());
    if (!has_values && op != "Exists")
        (at / "operator")
            .invalid(op,
                     "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, "
                     "ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, "
                     "ResourceQuotaScopeNotBestEffort or "
                     "ResourceQuotaScopeCrossNamespacePodAffinity");
    if (op == "In" || op == "NotIn") {
        if (r.values().empty())
            (at / "values")
                .required(
                    "must be at least one value when `operator` is 'In' or 'NotIn' for scope "
                    "selector");
    } else if (op == "Exists" || op == "DoesNotExist") {
        if (!r.values().empty())
            (at / "values")
                .invalid_json(api::json_text(api::to_value(r).at("values")),
                              "must be no value when `operator` is 'Exist' or 'DoesNotExist' for "
                              "scope selector");
    } else {
        (at / "operator").invalid(op, "not a valid selector operator");
    }
}

void check_scope_selector(const core::ResourceQuotaSpec& spec, const Place& at) {
    std::set<std::string_view> scopes;
    const auto resources = standard_resources(spec);
    for (const auto& r : spec.scopeselector().matchexpressions()) {
        if (!api::has_room(at.errors())) return;
        if (!is_scope(r.scopename()))
            (at / "scopeName").invalid(r.scopename(), "unsupported scope");
        for (const auto resource : resources)
            if (!fits(r.scopename(), resource) && api::has_room(at.errors()))
                at.invalid_json(go_json(spec.scopeselector()),
                                "unsupported scope applied to resource");
        check_scope_operator(r, at);
        scopes.insert(r.scopename());
    }
    const auto all = api::to_value(spec);
    const auto* listed = all.as_object().if_contains("scopes");
    check_conflicts(scopes, listed == nullptr ? "null" : api::json_text(*listed), at);
}

void check_quota(const core::ResourceQuota& quota, const Place& root) {
    const Place at = root / "spec";
    check_amounts(quota.spec().hard(), at / "hard");
    check_scopes(quota.spec(), at / "scopes");
    check_scope_selector(quota.spec(), at / "scopeSelector" / "matchExpressions");
}

void check_quota_update(const core::ResourceQuota& now, const core::ResourceQuota& old,
                        const Place& at) {
    const auto scopes = [](const core::ResourceQuota& quota) {
        const auto& all = quota.spec().scopes();
        return std::set<std::string_view>(all.begin(), all.end());
    };
    if (scopes(now) == scopes(old)) return;
    const auto all = api::to_value(now.spec());
    const auto* listed = all.as_object().if_contains("scopes");
    (at / "spec" / "scopes")
        .invalid_json(listed == nullptr ? "null" : api::json_text(*listed), "field is immutable");
}

void check_quota_status(const core::ResourceQuota& now, const core::ResourceQuota& /*old*/,
                        const Place& at) {
    check_amounts(now.status().hard(), at / "status" / "hard");
    check_amounts(now.status().used(), at / "status" / "used");
}

Warnings quota_warnings(const core::ResourceQuota& quota, const core::ResourceQuota* old) {
    Warnings out;
    if (old != nullptr) return out;
    const auto& hard = quota.spec().hard();
    for (const char* name : {"cpu", "memory", "ephemeral-storage"}) {
        const auto limit = hard.find(fmt::format("limits.{}", name));
        const auto request = hard.find(fmt::format("requests.{}", name));
        if (limit == hard.end() || request == hard.end() ||
            Quantity::from(request->second) <= Quantity::from(limit->second))
            continue;
        out.push_back(fmt::format("ResourceQuota {} ({}) should be less than {} ({})",
                                  request->first, request->second.string(), limit->first,
                                  limit->second.string()));
    }
    return out;
}

// --- limit ranges

using Item = core::LimitRangeItem;

void check_names(const Item& item, const Amounts& amounts, const Place& at) {
    for (const auto name : names_of(amounts)) {
        // Of containers: any amount will do, only the name counts.
        if (item.type() == "Pod" || item.type() == "Container")
            check_container_resource(name, Quantity().to_message(), at.key(name));
        else
            check_resource_name(name, at.key(name));
    }
}

void check_limit_type(const std::string& type, const Place& at) {
    if (at.obeys(type, api::bad_qualified_name) && type.find('/') == type.npos && type != "Pod" &&
        type != "Container" && type != "PersistentVolumeClaim")
        at.invalid(type, "must be a standard limit type or fully qualified");
}

void check_item_names(const Item& item, const Place& at) {
    check_names(item, item.max(), at / "max");
    check_names(item, item.min(), at / "min");
    if (item.type() == "Pod") {
        constexpr const char* kNotOfPods = "may not be specified when `type` is 'Pod'";
        if (!item.default_().empty()) (at / "default").forbidden(kNotOfPods);
        if (!item.defaultrequest().empty()) (at / "defaultRequest").forbidden(kNotOfPods);
    } else {
        check_names(item, item.default_(), at / "default");
        check_names(item, item.defaultrequest(), at / "defaultRequest");
    }
    if (item.type() == "PersistentVolumeClaim" && !item.min().contains("storage") &&
        !item.max().contains("storage"))
        (at / "limits")
            .required(
                "either minimum or maximum storage value is required, but neither was provided");
    check_names(item, item.maxlimitrequestratio(), at / "maxLimitRequestRatio");
}

// One resource's amount, where there is one.
struct Limit {
    Limit(const Amounts& amounts, const std::string& name, Place place) : at(place) {
        const auto found = amounts.find(name);
        if (found == amounts.end()) return;
        is_set = true;
        amount = Quantity::from(found->second);
        text = found->second.string();
    }
    bool over(const Limit& other) const { return is_set && other.is_set && amount > other.amount; }

    Place at;
    bool is_set = false;
    Quantity amount;
    std::string text;
};

void check_ratio(const Limit& ratio, const Limit& min, const Limit& max) {
    if (!ratio.is_set) return;
    if (ratio.amount < Quantity::of(1))
        ratio.at.invalid(ratio.text, fmt::format("ratio {} is less than 1", ratio.text));
    if (!min.is_set || !max.is_set) return;
    const double most = max.amount.as_double() / min.amount.as_double();
    if (ratio.amount.as_double() > most)
        ratio.at.invalid(ratio.text,
                         fmt::format("ratio {} is greater than max/min = {:f}", ratio.text, most));
}

void check_limits(const Item& item, const std::string& name, const Place& at) {
    const Limit min(item.min(), name, (at / "min").key(name));
    const Limit max(item.max(), name, (at / "max").key(name));
    const Limit limit(item.default_(), name, (at / "default").key(name));
    const Limit request(item.defaultrequest(), name, (at / "defaultRequest").key(name));
    const Limit ratio(item.maxlimitrequestratio(), name, (at / "maxLimitRequestRatio").key(name));
    if (min.over(max))
        min.at.invalid(
            min.text, fmt::format("min value {} is greater than max value {}", min.text, max.text));
    if (min.over(request))
        request.at.invalid(request.text,
                           fmt::format("min value {} is greater than default request value {}",
                                       min.text, request.text));
    if (request.over(max))
        request.at.invalid(request.text,
                           fmt::format("default request value {} is greater than max value {}",
                                       request.text, max.text));
    if (request.over(limit))
        request.at.invalid(
            request.text,
            fmt::format("default request value {} is greater than default limit value {}",
                        request.text, limit.text));
    if (min.over(limit))
        limit.at.invalid(min.text, fmt::format("min value {} is greater than default value {}",
                                               min.text, limit.text));
    if (limit.over(max))
        limit.at.invalid(max.text, fmt::format("default value {} is greater than max value {}",
                                               limit.text, max.text));
    check_ratio(ratio, min, max);
    const bool stands = name.starts_with("hugepages-") || !is_native_resource(name);
    if (stands && limit.is_set && request.is_set && limit.amount != request.amount)
        request.at.invalid(request.text,
                           fmt::format("default value {} must equal to defaultRequest value {} in "
                                       "{}",
                                       limit.text, request.text, name));
}

// The one kind that needs no name.
void prepare_limit_range(core::LimitRange* range) {
    if (range->metadata().name().empty())
        range->mutable_metadata()->set_name(range->metadata().uid());
}

void check_limit_range(const core::LimitRange& range, const Place& root) {
    std::set<std::string_view> types;
    const Place at = root / "spec" / "limits";
    for (int i = 0; i < range.spec().limits_size(); ++i) {
        const Item& item = range.spec().limits(i);
        const Place one = at[i];
        check_limit_type(item.type(), one / "type");
        if (!types.insert(item.type()).second) (one / "type").duplicate(item.type());
        check_item_names(item, one);
        std::set<std::string_view> names;
        for (const Amounts* amounts : {&item.max(), &item.min(), &item.default_(),
                                       &item.defaultrequest(), &item.maxlimitrequestratio()})
            names.merge(names_of(*amounts));
        for (const auto name : names)
            check_limits(item, std::string(name), one);
    }
}

Cells resource_quota_cells(const api::core::ResourceQuota& q, const CellContext& c) {
    const std::map<std::string, api::resource::Quantity> hard(q.status().hard().begin(),
                                                              q.status().hard().end());
    std::string requests;
    std::string limits;
    for (const auto& [key, most] : hard) {
        const auto used = q.status().used().find(key);
        std::string& out = key.starts_with("limits") ? limits : requests;
        out += fmt::format("{}{}: {}/{}", out.empty() ? "" : ", ", key,
                           used == q.status().used().end() ? "0" : used->second.string(),
                           most.string());
    }
    return {q.metadata().name(), requests, limits, age_of(q, c)};
}

// What `from` says and `to` does not.
void take_missing(const google::protobuf::Map<std::string, Amount>& from,
                  google::protobuf::Map<std::string, Amount>* to) {
    to->insert(from.begin(), from.end());
}

void complete_limits(api::core::LimitRangeItem* item) {
    if (item->type() != "Container") return;
    take_missing(item->max(), item->mutable_default_());
    take_missing(item->default_(), item->mutable_defaultrequest());
    take_missing(item->min(), item->mutable_defaultrequest());
}

}  // namespace

BuiltIn quota_rules() {
    return {.facts = {.returns_deleted = true},
            .check = typed<check_quota>,
            .check_update = typed<check_quota_update>,
            .check_status = typed<check_quota_status>,
            .warnings = typed<quota_warnings>,
            .cells = typed<resource_quota_cells>};
}

BuiltIn limit_range_rules() {
    return {.facts = {.create_on_update = true},
            .prepare = typed<prepare_limit_range>,
            .check = typed<check_limit_range>,
            .defaults = {.completions = {{"core.v1.LimitRangeItem", typed<complete_limits>}}}};
}

}  // namespace kinds
