#pragma once
// The file of --config: one YAML mapping whose keys are the long flags without their dashes.
//
// For a separate component, the key `server-config` names a further file with the keys of `coxswain
// server`. The component takes from it the settings that it has flags for, so that one file can
// configure a whole control plane. Its own file takes precedence.

#include <memory>
#include <string>

#include "hosts/upstream_flags/arguments.h"

namespace CLI {
class App;
}

namespace tools {

// Adds --config to `app`. Parsing throws CLI::ConfigError, with file and line, for anything that
// would otherwise be dropped: an unknown key, a key with two different values, a second document.
void add_config_file_flag(CLI::App& app,
                          std::shared_ptr<hosts::upstream_flags::FlagAdapter> upstream);

}  // namespace tools
