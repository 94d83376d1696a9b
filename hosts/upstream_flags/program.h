#pragma once
// The command line of a binary that is called by an upstream program's name, as the command line of
// the `coxswain` command that does the same job. Pure.

#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "hosts/upstream_flags/translate.h"

namespace hosts::upstream_flags {

struct Invocation {
    Component component = Component::kApiServer;
    std::vector<std::string> arguments;  // without the program's name
    // The value of an environment variable, or null.
    std::function<const char*(const char*)> getenv;
    // Whether the command has a flag, by its name without dashes.
    std::function<bool(const std::string&)> is_defined;
};

struct ProgramArguments {
    bool wants_help = false;
    bool wants_version = false;
    // Those that upstream does not have are unchanged, so the command's own flags work too.
    std::vector<std::string> arguments;
    std::vector<std::string> notes;     // about flags that have no effect
    std::vector<std::string> warnings;  // about values that were not followed
};

// InvalidArgument names the flag.
base::Result<ProgramArguments> translate_program(const Invocation& invocation);

// A line for each flag that is accepted.
std::string describe_flags(Component component);

// Upstream's defaults that differ from Coxswain's. These flags have the same names in both. The
// authorization-mode does not apply beside an authorization-config.
std::map<std::string, std::vector<std::string>> upstream_defaults(Component component);

}  // namespace hosts::upstream_flags
