#include "hosts/settings/table.h"

namespace tools {

SettingTable declare_settings(Config& config, Commands commands) {
    SettingGroups table;
    for (const auto declare :
         {declare_process, declare_datastore, declare_api, declare_access, declare_control})
        declare(config, table);
    return {std::move(table), commands};
}

const SettingDeclaration* server_setting(std::string_view name) {
    // Never destroyed, because threads may outlive main().
    static auto* const defaults = new Config;
    static const auto* const table =
        new SettingTable(declare_settings(*defaults, subcommand::kServer));
    return table->find(name);
}

Scope scope_of(std::string_view name) {
    const SettingDeclaration* setting = server_setting(name);
    return setting != nullptr ? setting->traits.scope : Scope::kShared;
}

Content content_of(std::string_view name) {
    const SettingDeclaration* setting = server_setting(name);
    return setting != nullptr ? setting->traits.content : Content::kOther;
}

}  // namespace tools
