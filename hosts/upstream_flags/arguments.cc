#include "hosts/upstream_flags/arguments.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "hosts/upstream_flags/program.h"
#include "hosts/upstream_flags/syntax.h"

namespace hosts::upstream_flags {
namespace {

Values parse_flags(Component component, std::span<const std::string> arguments,
                   std::vector<std::string>* blockers) {
    Values out;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string name = flag_name(arguments[i]);
        const FlagInfo* info = find_flag(component, name);
        auto value = info != nullptr
                         ? take_value(arguments, info->type, &i)
                         : base::invalid_argument(arguments[i] + ": not a flag of Kubernetes 1.37");
        if (!value) {
            blockers->push_back(
                fmt::format("{} {}", component_name(component), value.error().message));
            continue;
        }
        add_value(info->type, std::move(*value), &out[name]);
    }
    Values defaults = upstream_defaults(component);
    if (out.contains("authorization-config")) defaults.erase("authorization-mode");
    out.merge(defaults);
    return out;
}

// All components share the gates. Those without an effect are left out, because a later release
// could reject them. `values` are valid.
void add_feature_gates(const std::vector<std::string>& values, TranslatedControlPlane* out) {
    const api::GateSettings gates = parse_feature_gates(values, out->release).value();
    for (const auto& [name, is_on] : gates) {
        auto& shared = out->settings["feature-gates"].values;
        if (std::ranges::count(shared, fmt::format("{}={}", name, !is_on)) > 0)
            out->blockers.push_back(fmt::format(
                "--feature-gates: the components disagree about {}; use one value", name));
        else if (const auto item = fmt::format("{}={}", name, is_on);
                 std::ranges::count(shared, item) == 0)
            out->notes.push_back(fmt::format("--feature-gates={}: it applies to all components",
                                             shared.emplace_back(item)));
    }
}

void add_flag(Component component, const std::string& flag, const std::vector<std::string>& values,
              TranslatedControlPlane* out) {
    const auto program = component_name(component);
    std::string key;
    TranslatedSetting setting;
    for (const auto& value : values) {
        const auto one = translate(component, flag, value, out->release);
        if (!one) {
            out->blockers.push_back(fmt::format("{} {}", program, one.error().message));
        } else if (one->key.empty()) {
            out->notes.push_back(fmt::format("{} --{}={}: {}", program, flag, value, one->note));
        } else {
            key = one->key;
            setting.values.push_back(one->value);
            setting.is_file = one->is_file;
        }
    }
    if (key.empty()) return;
    if (key == "feature-gates") return add_feature_gates(setting.values, out);
    auto& shared = out->settings.try_emplace(key, setting).first->second;
    if (shared.values != setting.values && key.starts_with("leader-elect-")) {
        if (std::stoll(setting.values.back()) > std::stoll(shared.values.back())) shared = setting;
        return out->notes.push_back(
            fmt::format("--{}: the scheduler and the controllers both use the longer value", flag));
    }
    if (shared.values != setting.values)
        out->blockers.push_back(
            fmt::format("{} --{}={}: another component sets the shared setting {} to {}; use one "
                        "value for both",
                        program, flag, values.back(), key, shared.values.back()));
}

}  // namespace

TranslatedControlPlane translate_control_plane(
    const std::map<Component, std::vector<std::string>>& command_lines, api::Release release) {
    TranslatedControlPlane out{.release = release};
    for (const auto& [component, arguments] : command_lines) {
        Values flags = parse_flags(component, arguments, &out.blockers);
        out.release = release_in(flags, out.release);
        if (component == Component::kApiServer)
            out.settings["listen-api"].values = {take_listen_address(&flags)};
        for (const auto& [flag, values] : flags)
            add_flag(component, flag, values, &out);
    }
    return out;
}

base::Result<std::string> config_from_command_lines(std::span<const std::string> words) {
    std::map<Component, std::vector<std::string>> command_lines;
    do {
        const auto end = std::ranges::find(words, "--");
        const auto known = command_lines.size();
        for (const auto one :
             {Component::kApiServer, Component::kControllerManager, Component::kScheduler})
            if (!words.empty() && words.front().ends_with(component_name(one)))
                command_lines.try_emplace(one, words.begin() + 1, end);
        if (command_lines.size() == known)
            return base::invalid_argument(
                "usage: coxswain translate-flags kube-apiserver FLAGS [-- kube-controller-manager "
                "FLAGS] [-- kube-scheduler FLAGS]");
        words = {end == words.end() ? end : end + 1, words.end()};
    } while (!words.empty());
    const auto translated = translate_control_plane(command_lines, api::kDefaultRelease);
    if (!translated.blockers.empty())
        return base::invalid_argument(fmt::format("{}", fmt::join(translated.blockers, "\n")));
    // fmt's debug format of a string is also a YAML scalar on one line.
    std::string out;
    for (const auto& [key, setting] : translated.settings) {
        if (key == "store" || (key.starts_with("etcd-") && setting.is_file))
            out += "# Only for coxswain apiserver: ";
        out += setting.values.size() == 1 ? fmt::format("{}: {:?}\n", key, setting.values.front())
                                          : fmt::format("{}: {}\n", key, setting.values);
    }
    for (const auto& note : translated.notes)
        out += fmt::format("# {:?}\n", note);
    return out;
}

const Component* FlagAdapter::component_of(const std::string& flag) const {
    for (const auto& component : components_)
        if (find_flag(component, flag) != nullptr) return &component;
    return nullptr;
}

bool FlagAdapter::adapts(const std::string& flag) const {
    const Component* const component = component_of(flag);
    return component != nullptr &&
           (!is_defined_(flag) || find_flag(*component, flag)->support == Support::kChecked);
}

base::Result<Translation> FlagAdapter::adapt(const std::string& flag, const std::string& value) {
    const Component component = *component_of(flag);
    const FlagInfo& info = *find_flag(component, flag);
    if (const std::string own(info.argument);
        info.support == Support::kSeparate && !own.empty() && !value.empty() && is_defined_(own))
        return Translation{.key = own, .value = value};
    auto translated = translate(component, flag, value, api::kDefaultRelease);
    for (auto other = api::kOldestRelease; !translated && other <= api::kNewestRelease;
         ++other.minor)
        if (auto there = translate(component, flag, value, other)) translated = std::move(there);
    TRY(auto out, std::move(translated));
    deferred_.emplace_back(flag, value);
    if (out.key == "listen-api")
        return base::invalid_argument(fmt::format("--{}: use --listen-api HOST:PORT", flag));
    if (!out.key.empty() && !is_defined_(out.key))
        return base::invalid_argument(
            fmt::format("--{} does not apply to this command. {}", flag, info.note));
    if (out.key.empty() && info.support != Support::kFixed)
        notes_.push_back(fmt::format("--{} has no effect. {}", flag, out.note));
    return out;
}

base::Status FlagAdapter::check_deferred(api::Release release) const {
    for (const auto& [flag, value] : deferred_)
        TRY_VOID(translate(*component_of(flag), flag, value, release));
    return {};
}

base::Result<std::vector<std::string>> FlagAdapter::adapt(std::span<const std::string> arguments) {
    std::vector<std::string> out;
    Values listen;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string flag = flag_name(arguments[i]);
        // CLI11 would take the next argument as the value of "--flag=".
        const bool is_empty = arguments[i] == "--" + flag + "=" && component_of(flag) != nullptr;
        if (!is_empty && !adapts(flag)) {
            out.push_back(arguments[i]);
            continue;
        }
        const FlagInfo& info = *find_flag(*component_of(flag), flag);
        TRY(const std::string value, take_value(arguments, info.type, &i));
        if (info.argument == "listen-api" && components_.size() == 1) {
            listen[flag] = {value};
            continue;
        }
        TRY(const Translation one, adapt(flag, value));
        if (!one.key.empty()) out.insert(out.end(), {"--" + one.key, one.value});
    }
    if (!listen.empty()) out.push_back("--listen-api=" + take_listen_address(&listen));
    return out;
}

}  // namespace hosts::upstream_flags
