// The translation of one flag. arguments.cc handles whole command lines.

#include "hosts/upstream_flags/translate.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "base/duration.h"
#include "hosts/upstream_flags/table.h"

namespace hosts::upstream_flags {
namespace {

bool has_word(std::string_view words, std::string_view word) {
    return std::ranges::count(split_fields(words, ' '), word) > 0;
}

// One spelling for each boolean and duration.
base::Result<std::string> canonical(ValueType type, std::string_view value) {
    if (type == ValueType::kBool) {
        if (has_word("1 t T true True TRUE", value)) return std::string("true");
        if (has_word("0 f F false False FALSE", value)) return std::string("false");
        return base::invalid_argument("expected true or false");
    }
    if (type != ValueType::kSeconds) return std::string(value);
    const auto duration = base::parse_duration("", std::string(value));
    if (!duration || duration->count() % 1000 != 0)
        return base::invalid_argument("expected a duration in whole seconds, such as 40s");
    return std::to_string(duration->count() / 1000);
}

// The value of a --runtime-config key that matches what is served. Empty if neither does.
std::string_view api_version_value(std::string_view key) {
    if (key == "api/all") return {};
    const auto parts = split_fields(key, '/');
    const auto version = parts.size() > 1 ? parts[1] : key;
    const bool is_ga =
        version.find("alpha") == version.npos && version.find("beta") == version.npos;
    return is_ga ? "true" : "false";
}

// NAME=BOOLEAN, with the value "true" or "false". Both are empty if it is malformed.
std::pair<std::string_view, std::string> split_switch(std::string_view item) {
    const auto parts = split_fields(item.substr(item.starts_with("kube:") ? 5 : 0), '=');
    const auto value = canonical(ValueType::kBool, parts.size() == 2 ? parts[1] : "");
    if (!value) return {};
    return {parts[0], *value};
}

// Whether an item of a kChecked flag describes what Coxswain does.
bool is_in_effect(std::string_view flag, std::string_view item, api::Release release) {
    if (flag == "min-compatibility-version")
        return item.substr(item.starts_with("kube=") ? 5 : 0) ==
               std::max(api::Release{release.minor - 1}, api::kOldestRelease).text();
    if (flag == "etcd-servers-overrides") return item.starts_with("/events#");
    const auto [name, value] = split_switch(item);
    if (flag == "feature-gates")
        return has_word("any both " + value, feature_gate_value(name, release));
    return item.find('=') == item.npos ? api_version_value(item) == "true"
                                       : !value.empty() && api_version_value(name) == value;
}

base::Status check_value(std::string_view flag, const FlagInfo& info, const std::string& value,
                         api::Release release) {
    if (info.support == Support::kRejected) return base::invalid_argument(std::string(info.note));
    if (info.support == Support::kFixed) {
        const auto accepted = split_fields(info.argument, ' ');
        for (const auto one : accepted)
            if (canonical(info.type, one).value() == value) return {};
        return base::invalid_argument(
            fmt::format("must be {}. {}", fmt::join(accepted, " or "), info.note));
    }
    for (const auto item : split_fields(value, ',')) {
        if (info.support == Support::kSame && has_word(info.argument, item))
            return base::invalid_argument(fmt::format("{} is not supported", item));
        if (info.support == Support::kChecked && !item.empty() &&
            !is_in_effect(flag, item, release))
            return base::invalid_argument(fmt::format("{} is not supported. {}", item, info.note));
    }
    return {};
}

base::Result<Translation> translate_value(Component component, std::string_view flag,
                                          std::string_view text, api::Release release) {
    const FlagInfo* info = find_flag(component, flag);
    if (info == nullptr)
        return base::invalid_argument(
            fmt::format("{} 1.37 has no such flag", component_name(component)));
    TRY(std::string value, canonical(info->type, text));
    // Only for these does an empty value differ from the default.
    if (value.empty() &&
        !has_word("authorization-always-allow-paths controllers etcd-prefix", flag))
        return Translation{.note = "The value is empty."};
    if (flag == "emulated-version") {
        TRY(const api::Release named, api::parse_release(value));
        value = named.text();
    }
    TRY_VOID(check_value(flag, *info, value, release));
    if (flag == "feature-gates" && info->support == Support::kChecked)
        return Translation{.key = std::string(flag), .value = std::move(value)};
    if (info->support != Support::kSame && info->support != Support::kRenamed)
        return Translation{.note = std::string(info->note)};
    return Translation{
        .key = std::string(info->support == Support::kSame ? flag : info->argument),
        .value = std::move(value),
        .is_file = info->type == ValueType::kFile || info->type == ValueType::kFiles};
}

}  // namespace

std::string_view component_name(Component component) {
    if (component == Component::kApiServer) return "kube-apiserver";
    if (component == Component::kEtcd) return "etcd";
    return component == Component::kScheduler ? "kube-scheduler" : "kube-controller-manager";
}

base::Result<Translation> translate(Component component, std::string_view flag,
                                    std::string_view value, api::Release release) {
    auto out = translate_value(component, flag, value, release);
    if (!out) return out.error().with_context(fmt::format("--{}={}", flag, value));
    return out;
}

base::Result<api::GateSettings> parse_feature_gates(const std::vector<std::string>& values,
                                                    api::Release release) {
    api::GateSettings out;
    for (const std::string& list : values) {
        TRY_VOID(translate(Component::kApiServer, "feature-gates", list, release));
        for (const auto item : split_fields(list, ','))
            if (const auto [name, value] = split_switch(item);
                feature_gate_value(name, release) == "both")
                out[std::string(name)] = value == "true";
    }
    return out;
}

}  // namespace hosts::upstream_flags
