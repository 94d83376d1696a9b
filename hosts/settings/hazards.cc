#include "hosts/settings/hazards.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>

#include "api/ip.h"
#include "hosts/settings/config_reader.h"
#include "hosts/upstream_flags/table.h"

namespace tools {

namespace {

// With the defaults of coxctl, but with the specification's own names for its files.
base::Status read_in_effect(Spec spec, ConfigReader& reader) {
    spec.merge(resolve_spec(spec, {}));
    TRY_VOID(reader.add_spec(spec, "the specification"));
    TRY_VOID(reader.finish());
    ApiConfig& api = reader.config.api;
    if (api.api_audiences.empty()) api.api_audiences = api.service_account_issuers;
    return {};
}

Texts values_in_effect(const SettingDeclaration& setting) {
    const Texts shown = setting.value.show();
    const std::string text =
        shown.empty() ? std::string(setting.traits.implied) : comma_separated(shown);
    Texts out;
    for (const auto& value : hosts::upstream_flags::split_fields(text, ','))
        if (!value.empty()) out.push_back(boost::trim_copy(std::string(value)));
    // Nothing depends on a switch that is off.
    if (setting.value.shape == Binding::Shape::kSwitch) std::erase(out, "false");
    if (setting.traits.only_first_harms) out.resize(1);
    return out;
}

// A wider cluster-cidr still contains the pod CIDR of each Node.
bool is_kept(const SettingDeclaration& setting, const std::string& value, const Texts& kept) {
    const auto old = setting.name == "cluster-cidr" ? api::read_cidr(value) : std::nullopt;
    return std::ranges::any_of(kept, [&](const std::string& text) {
        const auto cidr = old ? api::read_cidr(text) : std::nullopt;
        return text == value || (cidr && cidr->length <= old->length && cidr->holds(old->address));
    });
}

void add_hazards(const SettingDeclaration& before, const SettingDeclaration& after, Texts* out) {
    const Texts old = values_in_effect(before), kept = values_in_effect(after);
    for (const auto& value : after.traits.harm.empty() ? Texts() : old)
        if (!is_kept(after, value, kept))
            out->push_back(
                fmt::format("{}: removing {} {}.", after.name, value, after.traits.harm));
    for (const auto& path : after.value.is_path() ? after.value.show() : Texts())
        if (!path.starts_with('/') && !path.starts_with(kSpecFiles) && path != "-")
            out->push_back(fmt::format(
                "{}: {} is relative to the service's working directory, and ~ is not expanded. "
                "Use an absolute path.",
                after.name, path));
}

// The value of one setting, whatever the others are.
Config config_with(const Spec& spec, const std::string& key) {
    Spec one = default_settings({});
    if (spec.contains(key)) copy_setting(spec, key, &one);
    return config_of(one).value_or(Config());
}

}  // namespace

std::vector<std::string> issuers_of(const Spec& spec) {
    return config_with(spec, "service-account-issuer").api.service_account_issuers;
}

bool exceeds_quota(const Spec& spec, double database_bytes) {
    const std::int64_t quota = config_with(spec, kQuotaKey).store.settings.quota_bytes;
    return quota > 0 && static_cast<double>(quota) <= database_bytes;
}

std::vector<std::string> setting_hazards(const Spec& from, const Spec& to, double database_bytes) {
    ConfigReader before, after;
    for (const auto& read : {read_in_effect(from, before), read_in_effect(to, after)})
        if (!read) return {read.error().message + ". The effects of the change are unknown."};
    const auto text_of = [](const ConfigReader& reader, const std::string& name) {
        const auto found = reader.given().find(name);
        return found == reader.given().end() ? Texts() : found->second.values;
    };
    const bool has_oidc_users = !before.config.api.authentication.oidc.issuer_url.empty();
    std::vector<std::string> out;
    for (const SettingDeclaration& setting : after.table().all()) {
        if (text_of(before, setting.name) == text_of(after, setting.name)) continue;
        if (setting.name.starts_with("oidc-") && !has_oidc_users) continue;
        add_hazards(*before.table().find(setting.name), setting, &out);
    }
    if (!agree_on(from, to, kQuotaKey) && exceeds_quota(to, database_bytes))
        out.push_back(fmt::format(
            "{}: the database already has {:.0f} bytes, so all writes would fail. Delete objects "
            "and run coxctl defrag first.",
            kQuotaKey, database_bytes));
    return out;
}

}  // namespace tools
