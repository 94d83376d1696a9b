#pragma once
// ConfigReader: a SettingReader for the Config of one command of `coxswain`. Both the server and
// coxctl get their values from it. Any thread.

#include "hosts/settings/reader.h"
#include "hosts/settings/spec.h"
#include "hosts/settings/table.h"

namespace tools {

struct ReadConfig {
    Config config;  // complete after finish()
};

class ConfigReader : public ReadConfig, public SettingReader {
  public:
    // `command` is its name, such as "server", for the error of an unknown key. Without it, the
    // reader is lenient, as coxctl needs it: see SettingReader::Options.
    explicit ConfigReader(Commands commands = subcommand::kServer, std::string_view command = {});

    // Adds the file of --config, with two others that it may name. Blocking.
    // - The overrides in `host-dir` take precedence.
    // - For a separate component, `server-config` is a file with the keys of `coxswain server`. The
    //   component takes from it what it has settings for, unless its own file has that too.
    base::Status add_config_file(const std::string& path);
    // Adds the text of a config.yaml or of a specification, except for its files.
    base::Status add_text(std::string_view text, const std::string& source);
    base::Status add_spec(const Spec& spec, const std::string& source);
    // Fills `config`, including the defaults that follow from other settings.
    base::Status finish();

  private:
    base::Status add_server_config(const std::string& path);

    bool is_server_;
};

// The values that `coxswain server` has with these settings. The reader is lenient.
base::Result<Config> config_of(const Spec& settings, const std::string& source = "the settings");
// The same for Keyring::settings.
base::Result<Config> config_of_lines(const std::vector<std::string>& lines);
// The same for the text of a config.yaml, without overrides.
base::Result<Config> parse_config(std::string_view text, const std::string& source);
// InvalidArgument for an unknown key or a bad value in that text.
base::Status check_settings_text(std::string_view text, const std::string& source);

}  // namespace tools
