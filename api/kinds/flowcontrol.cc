// The group flowcontrol: who may ask how much at a time.

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "api/codec/json.h"
#include "api/field_errors.h"
#include "api/names.h"
#include "api/proto/flowcontrol_v1.pb.h"
#include "api/kinds/cells.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace flow = api::flowcontrol;

namespace {

using List = google::protobuf::RepeatedPtrField<std::string>;

// --- flow schemas

void check_subject(const flow::Subject& subject, const Place& at) {
    const auto is_right = [&](bool is_set, const char* kind, const char* field) {
        if (subject.kind() != kind && is_set)
            (at / field)
                .forbidden(
                    fmt::format("{} is forbidden when subject kind is not '{}'", field, kind));
        if (subject.kind() == kind && !is_set)
            (at / field)
                .required(fmt::format("{} is required when subject kind is '{}'", field, kind));
        return subject.kind() == kind && is_set;
    };
    if (!(at / "kind").is_one_of(subject.kind(), {"Group", "ServiceAccount", "User"})) return;
    if (is_right(subject.has_serviceaccount(), "ServiceAccount", "serviceAccount")) {
        const auto& account = subject.serviceaccount();
        const Place place = at / "serviceAccount";
        if (account.name() != "*")
            (place / "name").needs(account.name(), api::bad_dns1123_subdomain);
        if (account.namespace_().empty())
            (place / "namespace").required("must specify namespace for service account");
        else
            (place / "namespace").obeys(account.namespace_(), api::bad_dns1123_label);
    }
    if (is_right(subject.has_user(), "User", "user"))
        (at / "user" / "name").needs(subject.user().name());
    if (is_right(subject.has_group(), "Group", "group"))
        (at / "group" / "name").needs(subject.group().name());
}

// A list that names something, or "*" alone. `empty`: what is said where it has nothing. False
// where its elements need no look.
bool check_list(const List& list, const char* what, const std::string& empty, const Place& at) {
    if (list.empty()) {
        at.required(empty);
        return false;
    }
    if (std::ranges::find(list, "*") == list.end()) return true;
    if (list.size() > 1)
        at.invalid_json(shown(list),
                        fmt::format("if '*' is present, must not specify other {}", what));
    return false;
}

void check_verbs(const List& verbs, const Place& at) {
    constexpr std::string_view kVerbs[] = {"create", "delete", "deletecollection", "get",  "list",
                                           "patch",  "proxy",  "update",           "watch"};
    if (!check_list(verbs, "verbs", "verbs must contain at least one value", at)) return;
    const auto is_known = [&](const std::string& verb) {
        return std::ranges::find(kVerbs, verb) != std::end(kVerbs);
    };
    if (!std::ranges::all_of(verbs, is_known))
        api::add_error(at.errors(),
                       {api::FieldError::Type::kNotSupported, at.path(), shown(verbs),
                        fmt::format("supported values: \"{}\"", fmt::join(kVerbs, "\", \""))});
}

void check_resource_rule(const flow::ResourcePolicyRule& rule, const Place& at) {
    check_verbs(rule.verbs(), at / "verbs");
    check_list(rule.apigroups(), "api groups", "resource rules must supply at least one api group",
               at / "apiGroups");
    check_list(rule.resources(), "resources", "resource rules must supply at least one resource",
               at / "resources");
    const Place namespaces = at / "namespaces";
    if (rule.namespaces().empty() && rule.clusterscope()) return;
    if (!check_list(rule.namespaces(), "namespaces",
                    "resource rules that are not cluster scoped must supply at least one namespace",
                    namespaces))
        return;
    for (int i = 0; i < rule.namespaces_size(); ++i)
        if (auto wrong = api::bad_dns1123_label(rule.namespaces(i)); !wrong.empty())
            namespaces[i].invalid(
                rule.namespaces(i),
                "each member of this list must be '*' or a DNS-1123 label; " + wrong);
}

std::string bad_url(std::string_view url) {
    if (url.empty()) return "must not be empty";
    if (url[0] != '/') return "must start with slash";
    if (url.find(' ') != url.npos) return "must not contain white-space";
    if (url.find("//") != url.npos) return "must not contain double slash";
    const auto star = url.find('*');
    if (star != url.npos && (star + 1 != url.size() || url[star - 1] != '/'))
        return "wildcard can only do suffix matching";
    return {};
}

void check_url_rule(const flow::NonResourcePolicyRule& rule, const Place& at) {
    check_verbs(rule.verbs(), at / "verbs");
    const Place urls = at / "nonResourceURLs";
    if (!check_list(rule.nonresourceurls(), "non-resource URLs",
                    "nonResourceURLs must contain at least one value", urls))
        return;
    for (int i = 0; i < rule.nonresourceurls_size(); ++i)
        urls[i].obeys(rule.nonresourceurls(i), bad_url);
}

void check_rule(const flow::PolicyRulesWithSubjects& rule, const Place& at) {
    if (rule.subjects().empty())
        (at / "subjects").required("subjects must contain at least one value");
    for (int i = 0; i < rule.subjects_size(); ++i)
        check_subject(rule.subjects(i), (at / "subjects")[i]);
    if (rule.resourcerules().empty() && rule.nonresourcerules().empty())
        at.required("at least one of resourceRules and nonResourceRules has to be non-empty");
    for (int i = 0; i < rule.resourcerules_size(); ++i)
        check_resource_rule(rule.resourcerules(i), (at / "resourceRules")[i]);
    for (int i = 0; i < rule.nonresourcerules_size(); ++i)
        check_url_rule(rule.nonresourcerules(i), (at / "nonResourceRules")[i]);
}

// The specs that objects of these names always have, with their defaults.
constexpr const char* kAllRequests =
    R"("resourceRules":[{"verbs":["*"],"apiGroups":["*"],"resources":["*"],"clusterScope":true,)"
    R"("namespaces":["*"]}],"nonResourceRules":[{"verbs":["*"],"nonResourceURLs":["*"]}]}]})";
constexpr const char* kExemptSchema =
    R"({"priorityLevelConfiguration":{"name":"exempt"},"matchingPrecedence":1,)"
    R"("rules":[{"subjects":[{"kind":"Group","group":{"name":"system:masters"}}],)";
constexpr const char* kLastSchema =
    R"({"priorityLevelConfiguration":{"name":"catch-all"},"matchingPrecedence":10000,)"
    R"("distinguisherMethod":{"type":"ByUser"},"rules":[{"subjects":[)"
    R"({"kind":"Group","group":{"name":"system:unauthenticated"}},)"
    R"({"kind":"Group","group":{"name":"system:authenticated"}}],)";
constexpr const char* kLastLevel = R"({"type":"Limited","limited":{"nominalConcurrencyShares":5,)"
                                   R"("limitResponse":{"type":"Reject"},"lendablePercent":0}})";

void check_fixed(const api::Message& spec, std::string_view json, const std::string& name,
                 const Place& at) {
    if (api::to_json(spec) != json)
        at.invalid_json(go_json(spec),
                        fmt::format("spec of '{}' must equal the fixed value", name));
}

void check_schema(const flow::FlowSchema& schema, const Place& root) {
    constexpr std::int32_t kLast = 10000;
    const auto& spec = schema.spec();
    const Place at = root / "spec";
    if (const auto& own = schema.metadata().name(); own == "exempt" || own == "catch-all")
        check_fixed(
            spec, fmt::format("{}{}", own == "exempt" ? kExemptSchema : kLastSchema, kAllRequests),
            own, at);
    const Place precedence = at / "matchingPrecedence";
    const std::int32_t order = spec.matchingprecedence();
    if (order <= 0) precedence.invalid_number(order, "must be a positive value");
    if (order > kLast) precedence.invalid_number(order, "must not be greater than 10000");
    if (order == 1 && schema.metadata().name() != "exempt")
        precedence.invalid_number(order,
                                  "only the schema named 'exempt' may have matchingPrecedence 1");
    const std::string& method = spec.distinguishermethod().type();
    if (spec.has_distinguishermethod() && method != "ByUser" && method != "ByNamespace")
        api::add_error(
            at.errors(),
            {api::FieldError::Type::kNotSupported, (at / "distinguisherMethod" / "type").path(),
             go_json(spec.distinguishermethod()), R"(supported values: "ByNamespace", "ByUser")"});
    const Place level = at / "priorityLevelConfiguration" / "name";
    const std::string& name = spec.prioritylevelconfiguration().name();
    if (name.empty())
        level.required("must reference a priority level");
    else
        level.obeys(name, api::bad_dns1123_subdomain);
    for (int i = 0; i < spec.rules_size(); ++i)
        check_rule(spec.rules(i), (at / "rules")[i]);
}

// --- priority levels

void check_queues(const flow::QueuingConfiguration& queuing, const Place& at) {
    constexpr std::int32_t kMost = 10'000'000, kMostBits = 60;
    const auto is_positive = [&](std::int32_t value, const char* field) {
        if (value <= 0) (at / field).invalid_number(value, "must be positive");
        return value > 0;
    };
    const std::int32_t queues = queuing.queues(), hand = queuing.handsize();
    is_positive(queuing.queuelengthlimit(), "queueLengthLimit");
    is_positive(queues, "queues");
    if (queues > kMost) (at / "queues").invalid_number(queues, "must not be greater than 10000000");
    if (!is_positive(hand, "handSize")) return;
    if (hand > queues)
        (at / "handSize")
            .invalid_number(hand, fmt::format("should not be greater than queues ({})", queues));
    else if (std::ceil(std::log2(queues) * hand) > kMostBits)
        (at / "handSize")
            .invalid_number(hand, fmt::format("required entropy bits of deckSize {} and handSize "
                                              "{} should not be greater than 60",
                                              queues, hand));
}

void check_response(const flow::LimitResponse& response, const Place& at) {
    const Place queuing = at / "queuing";
    (at / "type").needs_one_of(response.type(), {"Queue", "Reject"});
    if (response.type() != "Queue") {
        if (response.has_queuing()) queuing.forbidden("");
    } else if (response.has_queuing()) {
        check_queues(response.queuing(), queuing);
    } else {
        queuing.required();
    }
}

template <class Level>
void check_shares(const Level& level, const Place& at) {
    if (level.nominalconcurrencyshares() < 0)
        (at / "nominalConcurrencyShares")
            .invalid_number(level.nominalconcurrencyshares(), "must be a non-negative integer");
    (at / "lendablePercent").is_within(level.lendablepercent(), 0, 100);
}

void check_level(const flow::PriorityLevelConfiguration& level, const Place& root) {
    const auto& spec = level.spec();
    const Place at = root / "spec";
    const Place limited = at / "limited";
    const std::string& name = level.metadata().name();
    if (name == "catch-all") check_fixed(spec, kLastLevel, name, at);
    if (name == "exempt" && (spec.type() != "Exempt" || spec.has_limited()))
        at.invalid_json(
            go_json(spec),
            "spec of 'exempt' except the 'spec.exempt' field must equal the fixed value");
    if ((name == "exempt") != (spec.type() == "Exempt"))
        (at / "type").invalid(spec.type(), "must be 'Exempt' if and only if `name` is 'exempt'");
    const bool is_known = (at / "type").needs_one_of(spec.type(), {"Exempt", "Limited"});
    if (spec.type() != "Limited" && spec.has_limited()) limited.forbidden("");
    if (!is_known) return;
    if (spec.type() == "Exempt") return check_shares(spec.exempt(), at / "exempt");
    if (spec.has_exempt()) (at / "exempt").forbidden("");
    if (!spec.has_limited()) return limited.required();
    check_shares(spec.limited(), limited);
    if (spec.limited().borrowinglimitpercent() < 0)
        (limited / "borrowingLimitPercent")
            .invalid_number(spec.limited().borrowinglimitpercent(),
                            "if specified, must be a non-negative integer");
    check_response(spec.limited().limitresponse(), limited / "limitResponse");
}

template <class T>
void check_status(const T& now, const T& /*old*/, const Place& root) {
    std::set<std::string_view> seen;
    const Place at = root / "status" / "conditions";
    for (int i = 0; i < now.status().conditions_size(); ++i) {
        const std::string& type = now.status().conditions(i).type();
        (at[i] / "type").needs(type);
        if (!seen.insert(type).second) (at[i] / "type").duplicate(type);
    }
}

Cells flow_schema_cells(const api::flowcontrol::FlowSchema& f, const CellContext& c) {
    const auto& spec = f.spec();
    return {f.metadata().name(),
            or_none(spec.prioritylevelconfiguration().name()),
            spec.matchingprecedence(),
            spec.has_distinguishermethod() ? spec.distinguishermethod().type() : "<none>",
            age_of(f, c),
            or_else(condition_status(f.status().conditions(), "Dangling"), "?")};
}

Cells priority_level_cells(const api::flowcontrol::PriorityLevelConfiguration& object,
                           const CellContext& c) {
    const auto& spec = object.spec();
    Cells out{object.metadata().name(), spec.type()};
    if (spec.has_limited())
        out.push_back(spec.limited().nominalconcurrencyshares());
    else if (spec.has_exempt())
        out.push_back(spec.exempt().nominalconcurrencyshares());
    else
        out.push_back("<none>");
    if (spec.limited().limitresponse().has_queuing()) {
        const auto& q = spec.limited().limitresponse().queuing();
        for (const std::int32_t v : {q.queues(), q.handsize(), q.queuelengthlimit()})
            out.push_back(v);
    } else {
        for (int i = 0; i < 3; ++i)
            out.push_back("<none>");
    }
    out.push_back(boost::json::string(age_of(object, c)));
    return out;
}

}  // namespace

Rows flowcontrol_kinds() {
    return {{"flowschemas",
             {.facts = {.generation = true},
              .check = typed<check_schema>,
              .check_status = typed<check_status<flow::FlowSchema>>,
              .defaults = {.constants = {{"flowcontrol.v1.FlowSchemaSpec", "matchingPrecedence",
                                          "1000"}}},
              .cells = typed<flow_schema_cells>}},
            {"prioritylevelconfigurations",
             {.facts = {.generation = true},
              .check = typed<check_level>,
              .check_status = typed<check_status<flow::PriorityLevelConfiguration>>,
              .defaults = {.constants = {{"flowcontrol.v1.ExemptPriorityLevelConfiguration",
                                          "nominalConcurrencyShares", "0"},
                                         {"flowcontrol.v1.ExemptPriorityLevelConfiguration",
                                          "lendablePercent", "0"},
                                         {"flowcontrol.v1.LimitedPriorityLevelConfiguration",
                                          "nominalConcurrencyShares", "30"},
                                         {"flowcontrol.v1.LimitedPriorityLevelConfiguration",
                                          "lendablePercent", "0"},
                                         {"flowcontrol.v1.QueuingConfiguration", "handSize", "8"},
                                         {"flowcontrol.v1.QueuingConfiguration", "queues", "64"},
                                         {"flowcontrol.v1.QueuingConfiguration", "queueLengthLimit",
                                          "50"}}},
              .cells = typed<priority_level_cells>}}};
}

}  // namespace kinds
