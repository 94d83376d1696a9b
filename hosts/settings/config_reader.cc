#include "hosts/settings/config_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "base/file.h"
#include "hosts/settings/migrations.h"

namespace tools {

namespace {

constexpr const char* kServerConfigKey = "server-config";

SettingReader::Options reader_options(Commands commands, std::string_view name) {
    using hosts::upstream_flags::Component;
    SettingReader::Options out;
    if ((commands & subcommand::kWithApi) != 0) out.upstream.push_back(Component::kApiServer);
    if ((commands & subcommand::kWithControllers) != 0)
        out.upstream.push_back(Component::kControllerManager);
    if ((commands & (subcommand::kServer | subcommand::kScheduler)) != 0)
        out.upstream.push_back(Component::kScheduler);
    if (!name.empty())
        out.unknown_key_hint = fmt::format("coxswain {} --help lists the flags", name);
    return out;
}

}  // namespace

ConfigReader::ConfigReader(Commands commands, std::string_view command)
    : SettingReader(declare_settings(config, commands), reader_options(commands, command)),
      is_server_(commands == subcommand::kServer) {}

base::Status ConfigReader::add_config_file(const std::string& path) {
    TRY(const std::string text, base::read_file(path));
    TRY(Settings file, parse_settings(text, path));
    if (const std::string directory = file.text("host-dir"); !directory.empty()) {
        migrate_copied_settings(hosts::HostFiles(directory), &file);
        TRY_VOID(read_overrides(directory));
        const std::string overrides = directory + "/" + kOverridesFile;
        TRY_VOID(add_text(base::read_file(overrides).value_or(""), overrides));
    }
    const auto shared = std::ranges::find(file.entries, kServerConfigKey, &Setting::key);
    if (is_server_ || shared == file.entries.end()) return add_file(file, path);
    const std::string where = fmt::format("{}:{}: {}", path, shared->line, kServerConfigKey);
    if (shared->values.size() != 1 || !shared->values[0])
        return base::invalid_argument(where + " takes a path");
    const std::string other = std::filesystem::path(path).parent_path() / *shared->values[0];
    file.entries.erase(shared);
    TRY_VOID(add_file(file, path));
    const auto added = add_server_config(other);
    return added ? added : added.error().with_context(where);
}

base::Status ConfigReader::add_server_config(const std::string& path) {
    TRY(const std::string text, base::read_file(path));
    ConfigReader server(subcommand::kServer, "server");
    TRY_VOID(server.add_text(text, path));
    // A setting is the same if it has the same field, whatever its name is here.
    const SettingTable shared = declare_settings(config, subcommand::kServer);
    for (const auto& [name, setting] : server.given()) {
        // Two processes would overwrite each other's certificates there.
        if (name == "host-dir") continue;
        for (const SettingDeclaration& own : table().all())
            if (own.value.field == shared.find(name)->value.field) add(own.name, setting);
    }
    return {};
}

base::Status ConfigReader::add_text(std::string_view text, const std::string& source) {
    TRY(Settings file, parse_settings(text, source));
    std::erase_if(file.entries, [](const auto& one) { return one.key.starts_with(kSpecFiles); });
    return add_file(file, source);
}

base::Status ConfigReader::add_spec(const Spec& spec, const std::string& source) {
    Settings file;
    for (const auto& [key, values] : spec)
        file.entries.push_back({.key = key, .values = {values.begin(), values.end()}});
    return add_file(file, source);
}

base::Status ConfigReader::finish() {
    TRY_VOID(apply());
    if (!given().contains("network-policy"))
        config.workers.enforces_network_policy = config.store.pod_network == "flannel";
    return {};
}

base::Result<Config> config_of(const Spec& settings, const std::string& source) {
    ConfigReader reader;
    TRY_VOID(reader.add_spec(settings, source));
    TRY_VOID(reader.finish());
    return std::move(reader.config);
}

base::Result<Config> config_of_lines(const std::vector<std::string>& lines) {
    TRY(const Spec spec, spec_from_lines(lines));
    return config_of(spec);
}

base::Result<Config> parse_config(std::string_view text, const std::string& source) {
    ConfigReader reader;
    TRY_VOID(reader.add_text(text, source));
    TRY_VOID(reader.finish());
    return std::move(reader.config);
}

base::Status check_settings_text(std::string_view text, const std::string& source) {
    ConfigReader reader(subcommand::kServer, "server");
    TRY_VOID(reader.add_text(text, source));
    return reader.finish();
}

}  // namespace tools
