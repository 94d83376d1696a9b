#pragma once
// The table of all settings of `coxswain`. To add one, give Config or a component's options a field
// with its default, and add a line to one of the files table_*.cc. Pure; any thread.

#include "hosts/settings/config.h"
#include "hosts/settings/setting.h"

namespace tools {

// The settings of `commands`, bound to `config`.
SettingTable declare_settings(Config& config, Commands commands);

// The declaration of a setting of `coxswain server`, for its traits; or null.
const SettingDeclaration* server_setting(std::string_view name);
// kShared for an unknown key.
Scope scope_of(std::string_view name);
// kOther for an unknown key.
Content content_of(std::string_view name);

// The parts of the table.
void declare_process(Config& c, SettingGroups& table);
void declare_datastore(Config& c, SettingGroups& table);
void declare_api(Config& c, SettingGroups& table);
void declare_access(Config& c, SettingGroups& table);
void declare_control(Config& c, SettingGroups& table);
Binding tls_version(std::string& field);

}  // namespace tools
