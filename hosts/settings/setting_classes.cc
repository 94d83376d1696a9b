#include "hosts/settings/setting_classes.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>

#include "api/address_range.h"
#include "hosts/upstream_flags/table.h"

namespace tools {

namespace {

struct SettingRule {
    const char* key;
    SettingClass kind;
    const char* harm;           // null: spec/plan.cc has a check of its own
    const char* fallback = "";  // the server's default
};

constexpr const char* kLocksOutUsers = "locks out its users. Give them other credentials first";
constexpr const char* kRenamesUsers = "renames users or groups. Bind their new names first";

constexpr SettingRule kSettingRules[] = {
    {"vip", SettingClass::kStaged,
     "cuts off the clients that use it. To keep it, start from the output of coxctl config get"},
    {"service-account-issuer", SettingClass::kStaged,
     "invalidates the pods' tokens. Keep it in the list until they have been renewed"},
    {"api-audiences", SettingClass::kStaged,
     "invalidates the pods' tokens. Keep it in the list until they have been renewed"},
    {"service-account-key-file", SettingClass::kStaged,
     "invalidates the tokens of that key. Keep it in the list until they have been renewed"},
    {"service-account-signing-key-file", SettingClass::kStaged,
     "invalidates its tokens, unless service-account-key-file lists it. Add it there first",
     "sa.key"},
    {"client-ca-file", SettingClass::kStaged,
     "locks out the clients of that CA. Replace their certificates first"},
    {"requestheader-client-ca-file", SettingClass::kStaged,
     "locks out the proxies of that CA. Replace their certificates first"},
    {"authorization-mode", SettingClass::kStaged,
     "rejects what only that authorizer allows. Grant it in another way first", "Node,RBAC"},
    {"authentication-config", SettingClass::kStaged, kLocksOutUsers},
    {"authentication-token-webhook-config-file", SettingClass::kStaged, kLocksOutUsers},
    {"token-auth-file", SettingClass::kStaged, kLocksOutUsers},
    {"oidc-issuer-url", SettingClass::kStaged, kLocksOutUsers},
    {"oidc-client-id", SettingClass::kStaged, kLocksOutUsers},
    {"oidc-username-claim", SettingClass::kStaged, kRenamesUsers, "sub"},
    {"oidc-username-prefix", SettingClass::kStaged, kRenamesUsers, "the default"},
    {"oidc-groups-claim", SettingClass::kStaged, kRenamesUsers},
    {"oidc-groups-prefix", SettingClass::kStaged, kRenamesUsers, "the default"},
    {"cluster-cidr", SettingClass::kStaged,
     "leaves the Nodes with pod CIDRs outside of the cluster's. Replace those Nodes first"},
    {kPodNetworkKey, SettingClass::kStaged,
     "cuts off the pods of coxctl's workers. Drain those first"},
    {"encryption-provider-config", SettingClass::kStaged, nullptr},
    {"service-cluster-ip-range", SettingClass::kFixed,
     "moves no Service, and new ones still get that CIDR. Create a ServiceCIDR instead",
     api::kDefaultServiceRange},

    {kReleaseKey, SettingClass::kFixed, nullptr},
};

std::vector<std::string> values_in_effect(Spec spec, const SettingRule& rule) {
    spec.merge(resolve_spec(spec, {}));
    spec.try_emplace("api-audiences", spec.at("service-account-issuer"));
    spec.try_emplace(rule.key, 1, rule.fallback);
    std::vector<std::string> out;
    const std::string text = setting_of(spec, rule.key);
    for (const auto& value : hosts::upstream_flags::split_fields(text, ','))
        if (!value.empty()) out.push_back(boost::trim_copy(std::string(value)));
    if (rule.kind == SettingClass::kFixed) out.resize(1);
    return out;
}

}  // namespace

SettingClass class_of(std::string_view key) {
    for (const SettingRule& rule : kSettingRules)
        if (key == rule.key) return rule.kind;
    return SettingClass::kFree;
}

std::vector<std::string> issuers_of(const Spec& spec) {
    return values_in_effect(spec, {"service-account-issuer", SettingClass::kStaged, nullptr});
}

bool exceeds_quota(const Spec& spec, double database_bytes) {
    const double quota = std::strtod(setting_of(spec, kQuotaKey).c_str(), nullptr);
    return quota > 0 && quota <= database_bytes;
}

std::vector<std::string> setting_hazards(const Spec& from, const Spec& to, double database_bytes) {
    std::vector<std::string> out;
    for (const SettingRule& rule : kSettingRules) {
        if (rule.harm == nullptr || agree_on(from, to, rule.key)) continue;
        if (std::string_view(rule.key).starts_with("oidc-") && !from.contains("oidc-issuer-url"))
            continue;
        const auto kept = values_in_effect(to, rule);
        for (const auto& value : values_in_effect(from, rule))
            if (std::ranges::count(kept, value) == 0)
                out.push_back(fmt::format("{}: removing {} {}.", rule.key, value, rule.harm));
    }
    if (!agree_on(from, to, kQuotaKey) && exceeds_quota(to, database_bytes))
        out.push_back(fmt::format(
            "{}: the database already has {:.0f} bytes, so all writes would fail. Delete objects "
            "and run coxctl defrag first.",
            kQuotaKey, database_bytes));
    return out;
}

}  // namespace tools
