#pragma once
// SettingReader: the one way from text to typed settings, for flags, the environment and files. It
// collects the sources in their order of precedence, and then fills the fields of its table.
// Errors are InvalidArgument, and name the file, the line and the key. Pure.

#include <map>
#include <string>
#include <vector>

#include "hosts/settings/setting.h"
#include "hosts/settings/settings.h"
#include "hosts/upstream_flags/arguments.h"

namespace tools {

struct GivenSetting {
    Texts values;
    std::string origin;  // FILE:LINE or an environment variable; empty for a flag
};
// By the name of the setting.
using GivenSettings = std::map<std::string, GivenSetting, std::less<>>;

class SettingReader {
  public:
    struct Options {
        // Upstream's names for the settings, by the components whose flags are accepted.
        std::vector<hosts::upstream_flags::Component> upstream{};
        // Ends the error for an unknown key. If it is empty, the reader is for a program that only
        // looks at another one's settings, and that a typo must not stop. It then skips unknown
        // keys, and bad values except in Scope::kCluster and Scope::kHost. It takes the values of
        // a file as migrate_setting() does.
        std::string unknown_key_hint{};
        std::string dashes = "--";  // before the name of a setting in an error
    };

    SettingReader(SettingTable table, Options options);
    SettingReader(const SettingReader&) = delete;
    SettingReader& operator=(const SettingReader&) = delete;

    const SettingTable& table() const { return table_; }
    hosts::upstream_flags::FlagAdapter& upstream() { return upstream_; }
    const GivenSettings& given() const { return given_; }

    // Each of these is ignored for a setting that is already given. `name` is in the table.
    void add(const std::string& name, GivenSetting setting);
    // It rejects what would otherwise be dropped, such as a key with two different values.
    base::Status add_file(const Settings& file, const std::string& source);

    // Fills the fields of the given settings.
    base::Status apply() const;

  private:
    bool is_strict() const { return !options_.unknown_key_hint.empty(); }
    base::Status add_entry(Setting entry, const std::string& origin, GivenSettings* file);
    base::Status apply(const SettingDeclaration& setting, const Texts& values) const;

    SettingTable table_;
    Options options_;
    hosts::upstream_flags::FlagAdapter upstream_;
    GivenSettings given_;
};

// `error`, preceded by the origin of the first of `given` that it names as --NAME. Components name
// their flags, and do not know where the values came from.
base::Error with_origin(const base::Error& error, const GivenSettings& given);

}  // namespace tools
