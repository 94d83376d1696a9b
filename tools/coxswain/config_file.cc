#include "tools/coxswain/config_file.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <map>

#include "base/file.h"
#include "hosts/settings/settings.h"
#include "hosts/settings/spec.h"
#include "tools/coxswain/config.h"

namespace tools {
namespace {

using hosts::upstream_flags::FlagAdapter;

constexpr const char* kServerConfigKey = "server-config";

class YamlConfig : public CLI::Config {
  public:
    YamlConfig(const CLI::App* app, std::shared_ptr<FlagAdapter> upstream)
        : app_(app), upstream_(std::move(upstream)) {}

    std::string to_config(const CLI::App*, bool, bool, std::string) const override { return {}; }

    std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
        const std::string text{std::istreambuf_iterator<char>(input), {}};
        file_ = app_->get_config_ptr()->as<std::vector<std::string>>().back();
        std::vector<CLI::ConfigItem> out = read_items(text);
        add_server_config(&out);
        const auto host = std::ranges::find(out, "host-dir", &CLI::ConfigItem::name);
        if (host != out.end()) add_overrides(std::string(host->inputs.front()), &out);
        std::erase_if(out, [](const auto& item) { return item.inputs.empty(); });
        return out;
    }

  private:
    bool has_flag(const std::string& name) const {
        return app_->get_option_no_throw("--" + name) != nullptr;
    }
    bool is_server() const { return has_flag("role-isolation"); }

    // This command's flag for a key of `coxswain server`, or "".
    std::string own_name(const std::string& key) const {
        // Two processes would overwrite each other's certificates there.
        if (key == "host-dir") return "";
        if (has_flag("secure-port")) {
            const bool is_controllers = has_flag("controllers");
            if (key == (is_controllers ? "controllers-secure-port" : "scheduler-secure-port"))
                return "secure-port";
            if (is_controllers && key == "service-account-signing-key-file")
                return "service-account-private-key-file";
            // These are the API server's.
            if (key == "tls-cert-file" || key == "tls-private-key-file") return "";
        }
        return has_flag(key) ? key : "";
    }

    // Replaces the item kServerConfigKey with the settings of that file.
    void add_server_config(std::vector<CLI::ConfigItem>* items) const {
        const auto found = std::ranges::find(*items, kServerConfigKey, &CLI::ConfigItem::name);
        if (found == items->end()) return;
        const std::string path = std::filesystem::path(file_).parent_path() / found->inputs.front();
        items->erase(found);
        const auto text = base::read_file(path);
        if (!text)
            throw CLI::ConfigError(
                fmt::format("{}: {}: {}", file_, kServerConfigKey, text.error().message));
        CLI::App server("", "coxswain server");
        tools::Config unused;
        add_flags(server, unused,
                  {.store = true, .api = true, .election = true, .controllers = true});
        const YamlConfig reader(&server, unused.upstream_flags);
        reader.file_ = path;
        std::vector<CLI::ConfigItem> shared = reader.read_items(*text);
        // A key that is renamed is only a default for the key with that name.
        std::ranges::stable_partition(shared, [&](const auto& one) { return has_flag(one.name); });
        for (CLI::ConfigItem& item : shared) {
            item.name = own_name(item.name);
            if (!item.name.empty() &&
                std::ranges::count(*items, item.name, &CLI::ConfigItem::name) == 0)
                items->push_back(std::move(item));
        }
    }

    void add_overrides(const std::string& directory, std::vector<CLI::ConfigItem>* items) const {
        if (const auto valid = read_overrides(directory); !valid)
            throw CLI::ConfigError(valid.error().message);
        file_ = directory + "/" + kOverridesFile;
        for (const CLI::ConfigItem& item : read_items(base::read_file(file_).value_or(""))) {
            std::erase_if(*items, [&](const auto& other) { return other.name == item.name; });
            items->push_back(item);
        }
    }

    std::vector<CLI::ConfigItem> read_items(const std::string& text) const {
        const auto settings = parse_settings(text, file_);
        if (!settings) throw CLI::ConfigError(settings.error().message);
        std::vector<CLI::ConfigItem> out;
        std::map<std::string, std::pair<int, std::vector<std::string>>> seen;  // line and values
        for (Setting setting : settings->entries) {
            if (upstream_->adapts(setting.key) && !adapt(&setting)) continue;
            CLI::ConfigItem item;
            item.name = setting.key;
            item.inputs = read_values(setting);
            const auto [first, is_new] = seen.try_emplace(item.name, setting.line, item.inputs);
            if (first->second.second != item.inputs)
                throw error(
                    setting,
                    fmt::format("{} has a different value on line {}; remove one of the two",
                                item.name, first->second.first));
            if (is_new) out.push_back(std::move(item));
        }
        return out;
    }

    CLI::ConfigError error(const Setting& at, const std::string& problem) const {
        return CLI::ConfigError(fmt::format("{}:{}: {}", file_, at.line, problem));
    }

    // False if the setting has no effect.
    bool adapt(Setting* setting) const {
        std::string list;
        for (const auto& value : setting->values) {
            if (!value) throw error(*setting, setting->key + " takes plain values");
            list += (list.empty() ? "" : ",") + *value;
        }
        const auto own = upstream_->adapt(setting->key, list);
        if (!own) throw error(*setting, own.error().message);
        setting->key = own->key;
        setting->values = {own->value};
        return !own->key.empty();
    }

    const CLI::Option& find_flag(const Setting& setting) const {
        if (const auto* flag = app_->get_option_no_throw("--" + setting.key)) return *flag;
        std::string meant = setting.key;
        std::ranges::replace(meant, '_', '-');
        meant.erase(0, meant.find_first_not_of('-'));
        const bool exists = app_->get_option_no_throw("--" + meant) != nullptr;
        throw error(setting, fmt::format("unknown key \"{}\"; {}", setting.key,
                                         exists ? "did you mean " + meant + "?"
                                                : app_->get_name() + " --help lists the flags"));
    }

    std::vector<std::string> read_values(const Setting& setting) const {
        const auto problem = [&](const char* text) { return error(setting, setting.key + text); };
        if (setting.key == kServerConfigKey && !is_server()) {
            if (setting.values.size() != 1 || !setting.values[0]) throw problem(" takes a path");
            return {*setting.values[0]};
        }
        const CLI::Option& flag = find_flag(setting);
        if (setting.is_null) throw problem(" has no value");
        const bool takes_list = flag.get_items_expected_max() > 1;
        if (setting.values.size() != 1 && !takes_list) throw problem(" takes exactly one value");
        const std::string& default_list = flag.get_default_str();
        if (setting.values.empty() && default_list.find_first_not_of("[]{}") != default_list.npos)
            throw problem(" must not be empty");
        std::vector<std::string> out;
        for (const auto& value : setting.values) {
            if (!value)
                throw problem(takes_list ? " takes a list of plain values"
                                         : " takes a plain value");
            if (flag.get_delimiter() == '\0' || value->empty()) {
                out.push_back(*value);
                continue;
            }
            for (auto part : CLI::detail::split(*value, flag.get_delimiter()))
                out.push_back(CLI::detail::trim(part));
        }
        return out;
    }

    mutable std::string file_;  // that is being read
    const CLI::App* app_;
    std::shared_ptr<FlagAdapter> upstream_;
};

}  // namespace

void add_config_file_flag(CLI::App& app, std::shared_ptr<FlagAdapter> upstream) {
    app.set_config(
        "--config", "",
        "YAML configuration file. Its keys are the flag names without the leading dashes.");
    app.config_formatter(std::make_shared<YamlConfig>(&app, std::move(upstream)));
    app.allow_config_extras(CLI::config_extras_mode::error);
}

}  // namespace tools
