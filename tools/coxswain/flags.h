#pragma once
// CommandFlags: the settings of one command of `coxswain` as the flags of a CLI11 App. That library
// only splits the command line, and prints the help. Main thread.

#include <functional>
#include <list>

#include "hosts/settings/config_reader.h"

namespace CLI {
class App;
}

namespace tools {

class CommandFlags {
  public:
    // `app` must outlive this. `command` is as for ConfigReader.
    CommandFlags(CLI::App& app, Commands commands, std::string_view command);

    // After the App has parsed the command line. Flags take precedence over the file of --config,
    // and that over the environment. It also sets up the log, the metrics and /flagz.
    // `add_defaults`, if set, is called after those three have been added.
    base::Status read(std::string_view log_name = {},
                      const std::function<void(ConfigReader&)>& add_defaults = {});

    ConfigReader& reader() { return reader_; }

  private:
    void add_flag(const SettingDeclaration& setting, Commands commands);

    CLI::App& app_;
    ConfigReader reader_;
    std::string config_file_;
    // CLI11 needs a variable for each flag.
    std::list<std::string> texts_;
    std::list<Texts> lists_;
};

}  // namespace tools
