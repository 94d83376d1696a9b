#include "tools/coxswain/config_file.h"

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>

#include "tools/coxswain/config.h"

namespace tools {
namespace {

// YAML counts a lone CR as a line break, and yaml-cpp does not.
std::string with_line_feeds(std::string text) {
    const bool is_utf16 = text.find('\0') != text.npos;
    if (is_utf16 && text.find('\n') != text.npos) return text;
    for (std::size_t i = 0; i < text.size(); ++i)
        if (text[i] == '\r' && text[i + 1] != '\n') text[i] = '\n';
    return text;
}

class YamlConfig : public CLI::Config {
  public:
    explicit YamlConfig(const CLI::App* app) : app_(app) {}

    std::string to_config(const CLI::App*, bool, bool, std::string) const override { return {}; }

    std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
        std::vector<YAML::Node> documents;
        try {
            documents = YAML::LoadAll(with_line_feeds({std::istreambuf_iterator<char>(input), {}}));
        } catch (const YAML::Exception& e) {
            throw error(e.mark, "invalid YAML: " + e.msg);
        }
        std::vector<CLI::ConfigItem> out;
        bool has_settings = false;
        for (const auto& document : documents) {
            if (document.IsNull()) continue;
            if (std::exchange(has_settings, true))
                throw error(document.Mark(),
                            "a second YAML document begins here; remove the --- above it");
            if (!document.IsMap())
                throw error(document.Mark(), "expected a mapping of flag names to values");
            out = read_settings(document);
        }
        return out;
    }

  private:
    CLI::ConfigError error(const YAML::Mark& at, const std::string& problem) const {
        const auto file = app_->get_config_ptr()->as<std::vector<std::string>>().back();
        return CLI::ConfigError(fmt::format("{}:{}: {}", file, at.line + 1, problem));
    }

    std::vector<CLI::ConfigItem> read_settings(const YAML::Node& mapping) const {
        std::vector<CLI::ConfigItem> out;
        std::map<std::string, std::pair<int, std::vector<std::string>>> seen;  // line and values
        for (const auto& entry : mapping) {
            CLI::ConfigItem item;
            item.name = entry.first.Scalar();
            item.inputs = read_values(entry.first, entry.second);
            const auto [first, is_new] =
                seen.try_emplace(item.name, entry.first.Mark().line + 1, item.inputs);
            if (first->second.second != item.inputs)
                throw error(
                    entry.first.Mark(),
                    fmt::format("{} has a different value on line {}; remove one of the two",
                                item.name, first->second.first));
            if (is_new && !item.inputs.empty()) out.push_back(std::move(item));
        }
        return out;
    }

    const CLI::Option& find_flag(const YAML::Node& key) const {
        if (const auto* flag = app_->get_option_no_throw("--" + key.Scalar())) return *flag;
        std::string meant = key.Scalar();
        std::ranges::replace(meant, '_', '-');
        meant.erase(0, meant.find_first_not_of('-'));
        const bool exists = app_->get_option_no_throw("--" + meant) != nullptr;
        throw error(key.Mark(), fmt::format("unknown key \"{}\"; {}", key.Scalar(),
                                            exists ? "did you mean " + meant + "?"
                                                   : app_->get_name() + " --help lists the flags"));
    }

    std::vector<std::string> read_values(const YAML::Node& key, const YAML::Node& value) const {
        const CLI::Option& flag = find_flag(key);
        const auto problem = [&](const char* text) {
            return error(key.Mark(), key.Scalar() + text);
        };
        if (value.IsNull()) throw problem(" has no value");
        std::vector<YAML::Node> items{value};
        if (value.IsSequence()) items = value.as<std::vector<YAML::Node>>();
        const bool takes_list = flag.get_items_expected_max() > 1;
        if (items.size() != 1 && !takes_list) throw problem(" takes exactly one value");
        const std::string& default_list = flag.get_default_str();
        if (items.empty() && default_list.find_first_not_of("[]{}") != default_list.npos)
            throw problem(" must not be empty");
        std::vector<std::string> out;
        for (const auto& item : items) {
            if (!item.IsScalar())
                throw problem(takes_list ? " takes a list of plain values"
                                         : " takes a plain value");
            if (flag.get_delimiter() == '\0' || item.Scalar().empty()) {
                out.push_back(item.Scalar());
                continue;
            }
            for (auto part : CLI::detail::split(item.Scalar(), flag.get_delimiter()))
                out.push_back(CLI::detail::trim(part));
        }
        return out;
    }

    const CLI::App* app_;
};

}  // namespace

void add_config_file_flag(CLI::App& app) {
    app.set_config("--config", "",
                   "YAML file with any of these flags, without the dashes in front");
    app.config_formatter(std::make_shared<YamlConfig>(&app));
    app.allow_config_extras(CLI::config_extras_mode::error);
}

base::Status check_server_config_file(const std::string& file) {
    CLI::App app{"", "coxswain server"};
    Config config;
    add_flags(app, config, {.store = true, .api = true, .election = true, .controllers = true});
    try {
        app.parse(std::vector<std::string>{"--config=" + file});
    } catch (const CLI::Error& e) {
        return base::invalid_argument(e.what());
    }
    return {};
}

}  // namespace tools
