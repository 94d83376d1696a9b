#include "tools/coxswain/flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "api/client/diagnostics/pages.h"
#include "base/log.h"
#include "base/log_format.h"
#include "tools/coxswain/config.h"

namespace tools {

namespace {

// COXSWAIN_DATA_DIR for data-dir.
std::string variable_of(const std::string& name) {
    std::string out = "COXSWAIN_" + name;
    for (char& c : out)
        c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
    return out;
}

void publish_flags(const SettingReader& reader, const std::string& config_file) {
    std::map<std::string, std::string> flags{{"config", config_file}};
    for (const SettingDeclaration& setting : reader.table().all()) {
        const auto given = reader.given().find(setting.name);
        const bool is_given = given != reader.given().end();
        flags[setting.name] = shown_value(
            &setting, comma_separated(is_given ? given->second.values : setting.value.show()));
    }
    api::set_process_flags(std::move(flags));
}

}  // namespace

CommandFlags::CommandFlags(CLI::App& app, Commands commands, std::string_view command)
    : app_(app), reader_(commands, command) {
    app.add_option("--config", config_file_,
                   "YAML configuration file. Its keys are the flag names without the leading "
                   "dashes.")
        ->type_name("PATH");
    for (const SettingDeclaration& setting : reader_.table().all())
        add_flag(setting, commands);
}

void CommandFlags::add_flag(const SettingDeclaration& setting, Commands commands) {
    const Binding& value = setting.value;
    const std::string name = "--" + setting.name, initial = comma_separated(value.show());
    CLI::Option* flag = nullptr;
    if (value.shape == Binding::Shape::kSwitch) {
        flag = app_.add_flag(name + ",!--no-" + setting.name)->description(setting.help);
        flag->default_str(initial == "true" ? initial : "");
    } else {
        flag = value.is_list() ? app_.add_option(name, lists_.emplace_back(), setting.help)
                               : app_.add_option(name, texts_.emplace_back(), setting.help);
        const std::string choices = ":{" + comma_separated(value.choices) + "}";
        flag->type_name(value.type + (value.choices.empty() ? "" : choices))->default_str(initial);
        // As upstream, for launchers that append a test's flags to their own.
        if (!value.is_list() && (commands & subcommand::kAsKubeApiserver) != 0) flag->take_last();
    }
    flag->group(setting.help.empty() ? "" : std::string(setting.group));
    // For coxctl, that variable names the directory of this host's server.
    if (setting.name != "host-dir" || commands == subcommand::kServer)
        flag->envname(variable_of(setting.name));
}

base::Status CommandFlags::read(std::string_view log_name,
                                const std::function<void(ConfigReader&)>& add_defaults) {
    const auto add_flags = [&](bool from_environment) {
        for (const SettingDeclaration& setting : reader_.table().all()) {
            const CLI::Option* flag = app_.get_option("--" + setting.name);
            if (flag->empty() ||
                from_environment == (std::ranges::count(app_.parse_order(), flag) > 0))
                continue;
            const Texts& all = flag->results();
            reader_.add(setting.name, {setting.value.is_list() ? all : Texts{all.back()},
                                       from_environment ? flag->get_envname() : ""});
        }
    };
    add_flags(false);
    if (!config_file_.empty()) TRY_VOID(reader_.add_config_file(config_file_));
    add_flags(true);
    if (add_defaults) add_defaults(reader_);
    TRY_VOID(reader_.finish());

    const Config& config = reader_.config;
    base::LogLevel level = base::LogLevel::kInfo;
    base::parse_log_level(config.log_level, &level);
    base::set_log_level(level);
    base::set_log_name(log_name.empty() ? config.name : std::string(log_name));
    if (config.logging_format == "json") base::set_log_format(base::LogFormat::kJson);
    const auto filter = metric_filter(config);
    if (!filter) return with_origin(filter.error(), reader_.given());
    base::set_metric_filter(*filter);
    publish_flags(reader_, config_file_);
    return {};
}

}  // namespace tools
