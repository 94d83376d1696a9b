#include "apiserver/auth/claim_rules.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <set>

#include "api/names.h"
#include "api/schema/cel/deadline.h"
#include "api/schema/cel/regex.h"

namespace apiserver {
namespace {

namespace json = boost::json;
using api::cel::Value;
using kinds::Place;
using CelKind = api::cel::Type::Kind;

const api::cel::TypePtr& user_info_type() {
    static const auto type =
        cel_object("kubernetes.UserInfo", {"username", "uid"},
                   {{"groups", api::cel::parse_type("list(string)")},
                    {"extra", api::cel::parse_type("map(string, list(string))")}});
    return type;
}

// Claims as upstream's expressions see them: all numbers are doubles, and `a__dot__b` finds "a.b".
class ClaimMap final : public api::cel::Map {
  public:
    explicit ClaimMap(const json::object& object) : object_(object) {}
    static Value of(const json::object& object) {
        return Value::MapPtr(std::make_shared<ClaimMap>(object));
    }

    std::size_t size() const override { return object_.size(); }
    Value key(std::size_t i) const override { return std::string(object_.begin()[i].key()); }
    std::optional<Value> find(const Value& name) const override {
        if (name.as<Value::Text>() == nullptr) return std::nullopt;
        if (const auto* value = object_.if_contains(name.text())) return convert(*value);
        for (const auto& entry : object_)
            if (!name.text().empty() && api::cel::escape_name(entry.key()) == name.text())
                return convert(entry.value());
        return std::nullopt;
    }

  private:
    static Value convert(const json::value& value) {
        if (value.is_number()) return value.to_number<double>();
        if (value.is_object()) return of(value.get_object());
        if (!value.is_array()) return Value::from_json(value, api::cel::make_type(CelKind::kDyn));
        std::vector<Value> items;
        for (const auto& item : value.get_array())
            items.push_back(convert(item));
        return items;
    }

    const json::object& object_;
};

Value run_on_claims(const api::cel::Program& program, const Value& input) {
    constexpr std::int64_t kCostLimit = 1'000'000;
    api::cel::Deadline deadline(api::cel::Deadline::kShortLimit);
    const api::cel::Deadline::Scope scope(deadline);
    return program.run({&input, 1}, kCostLimit).value;
}

// Null if it is missing.
Value claim_named(const Value& claims, const std::string& name) {
    return claims.map()->find(Value(name)).value_or(Value());
}

base::Result<std::string> claim_string(const Value& value, std::string_view what) {
    if (value.as<Value::Text>() != nullptr) return std::string(value.text());
    return unauthenticated(fmt::format(
        "{}: {}", what,
        value.is_error() ? value.error_message() : "the value is missing or is not a string"));
}

// From null, a string or a list of strings. Empty strings and nulls are dropped.
base::Result<std::vector<std::string>> claim_strings(const Value& value, std::string_view what,
                                                     const std::string& prefix = {}) {
    std::vector<std::string> out;
    if (value.is_null()) return out;
    const auto* list = value.list();
    for (std::size_t i = 0; i < (list ? list->size() : 1); ++i) {
        if (list && list->at(i).is_null()) continue;
        TRY(const auto text, claim_string(list ? list->at(i) : value, what));
        if (!text.empty()) out.push_back(prefix + text);
    }
    return out;
}

base::Status enforce_rule(const files::ValidationRule& rule, const api::cel::Program& program,
                          const Value& input) {
    const Value result = run_on_claims(program, input);
    if (result.is_true()) return {};
    return unauthenticated(
        fmt::format("validation expression '{}' failed: {}", rule.expression(),
                    result.is_error() ? result.error_message() : rule.message()));
}

}  // namespace

bool is_extra_key(const std::string& key) {
    static const auto path = *api::Regex::compile("^[^/]+/[-a-z0-9/._~%!$&'()*+,;=:]+$");
    return path.matches(key) && api::bad_dns1123_subdomain(key.substr(0, key.find('/'))).empty();
}

ClaimRules::ClaimRules(files::Jwt config, const Place& at) : config_(std::move(config)) {
    const auto& mappings = config_.claimmappings();
    const Place place = at / "claimMappings";
    if (mappings.username().claim().empty() && mappings.username().expression().empty())
        (place / "username").required("claim or expression is required");
    add_mapping(mappings.username(), true, place / "username");
    add_extra(place / "extra");
    add_rules(at);
    // Before the groups and the UID, in which a use of email_verified does not count.
    validate_email_use(place / "username" / "expression");
    add_mapping(mappings.groups(), true, place / "groups");
    add_mapping(mappings.uid(), false, place / "uid");
}

void ClaimRules::add_expression(const std::string& text, CelKind result, const Place& at) {
    claim_programs_[text] = compile_config_expression(
        text, {"claims", api::cel::parse_type("map(string, dyn)")}, result, at);
}

void ClaimRules::add_mapping(const files::ClaimMapping& mapping, bool has_prefix, const Place& at) {
    const bool has_claim = !mapping.claim().empty();
    const bool has_expression = !mapping.expression().empty();
    if (has_claim && has_expression) at.invalid("", "claim and expression can't both be set");
    if (mapping.has_prefix() && (has_expression || !has_prefix))
        (at / "prefix").forbidden("only a username claim or a groups claim has a prefix");
    if (has_prefix && has_claim && !mapping.has_prefix())
        (at / "prefix").required("a claim needs a prefix, which may be \"\"");
    if (has_expression) add_expression(mapping.expression(), CelKind::kDyn, at / "expression");
}

void ClaimRules::add_extra(const Place& at) {
    std::set<std::string> keys;
    for (int i = 0; i < config_.claimmappings().extra_size(); ++i) {
        const auto& extra = config_.claimmappings().extra(i);
        const std::string& key = extra.key();
        const std::string domain = "." + key.substr(0, key.find('/'));
        if (!is_extra_key(key))
            (at[i] / "key").invalid(key, "must be a lowercase path such as example.com/team");
        if (domain.ends_with(".k8s.io") || domain.ends_with(".kubernetes.io"))
            (at[i] / "key").invalid(key, "this domain is reserved for Kubernetes");
        if (!keys.insert(key).second) (at[i] / "key").duplicate(key);
        add_expression(extra.valueexpression(), CelKind::kDyn, at[i] / "valueExpression");
    }
}

void ClaimRules::add_rules(const Place& at) {
    for (int i = 0; i < config_.claimvalidationrules_size(); ++i) {
        const auto& rule = config_.claimvalidationrules(i);
        const Place place = (at / "claimValidationRules")[i];
        if (!(rule.claim() + rule.requiredvalue()).empty() &&
            !(rule.expression() + rule.message()).empty())
            place.forbidden("set either claim and requiredValue, or expression and message");
        if (rule.claim().empty())
            add_expression(rule.expression(), CelKind::kBool, place / "expression");
    }
    for (int i = 0; i < config_.uservalidationrules_size(); ++i) {
        const auto& rule = config_.uservalidationrules(i);
        const Place place = (at / "userValidationRules")[i];
        if (rule.has_claim() || rule.has_requiredvalue())
            place.forbidden("only expression and message may be set");
        user_programs_[rule.expression()] = compile_config_expression(
            rule.expression(), {"user", user_info_type()}, CelKind::kBool, place / "expression");
    }
}

void ClaimRules::validate_email_use(const Place& at) const {
    static const auto email = *api::Regex::compile(R"(\bclaims\s*\.\??\s*email\b)");
    static const auto verified = *api::Regex::compile(R"(\bclaims\s*\.\??\s*email_verified\b)");
    const std::string& username = config_.claimmappings().username().expression();
    if (email.matches(username) && std::ranges::none_of(claim_programs_, [](const auto& p) {
            return verified.matches(p.first);
        }))
        at.invalid(username,
                   "uses claims.email, so it, an extra mapping or a claim validation rule must use "
                   "claims.email_verified");
}

Value ClaimRules::evaluate(const files::ClaimMapping& mapping, const Value& claims) const {
    if (!mapping.claim().empty()) return claim_named(claims, mapping.claim());
    if (mapping.expression().empty()) return "";
    return run_on_claims(claim_programs_.at(mapping.expression()), claims);
}

base::Result<User> ClaimRules::map_claims(const Value& claims) const {
    const auto& mappings = config_.claimmappings();
    User user;
    TRY(user.name, claim_string(evaluate(mappings.username(), claims), "username"));
    if (user.name.empty() && mappings.username().claim().empty())
        return unauthenticated("the username is empty");
    user.name.insert(0, mappings.username().prefix());
    if (mappings.username().claim() == "email" &&
        !claims.map()->find("email_verified").value_or(true).is_true())
        return unauthenticated("email not verified");
    const Value groups = evaluate(mappings.groups(), claims);
    // Without its groups, the user could pass a rule that denies one of them.
    const Value distributed = claim_named(claims, "_claim_names");
    if (groups.is_null() && distributed.map() && distributed.map()->find(mappings.groups().claim()))
        return unauthenticated("groups: distributed claims are not supported");
    TRY(user.groups, claim_strings(groups, "groups", mappings.groups().prefix()));
    TRY(user.uid, claim_string(evaluate(mappings.uid(), claims), "uid"));
    if (const auto id = claim_string(claim_named(claims, "jti"), "jti"); id && !id->empty())
        user.extra["authentication.kubernetes.io/credential-id"] = {"JTI=" + *id};
    for (const auto& extra : mappings.extra()) {
        const Value value = run_on_claims(claim_programs_.at(extra.valueexpression()), claims);
        TRY(auto values, claim_strings(value, extra.key()));
        if (!values.empty()) user.extra[extra.key()] = std::move(values);
    }
    return user;
}

base::Result<User> ClaimRules::user_of(const json::object& claims) const {
    const Value input = ClaimMap::of(claims);
    TRY(User user, map_claims(input));
    for (const auto& rule : config_.claimvalidationrules()) {
        if (rule.claim().empty())
            TRY_VOID(enforce_rule(rule, claim_programs_.at(rule.expression()), input));
        else if (!api::cel::equals(claim_named(input, rule.claim()), rule.requiredvalue()))
            return unauthenticated("required claim " + rule.claim() +
                                   " is missing or has another value");
    }
    json::object info = user_info(user);
    info.insert({{"uid", ""}, {"groups", json::array()}, {"extra", json::object()}});
    for (const auto& rule : config_.uservalidationrules())
        TRY_VOID(enforce_rule(rule, user_programs_.at(rule.expression()), ClaimMap::of(info)));
    return user;
}

}  // namespace apiserver
