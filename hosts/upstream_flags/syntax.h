#pragma once
// The syntax of upstream's command lines. Pure; private to this directory.

#include <map>
#include <span>
#include <string>
#include <vector>

#include "hosts/upstream_flags/table.h"

namespace hosts::upstream_flags {

using Values = std::map<std::string, std::vector<std::string>>;  // by flag

// Empty if the argument is not a flag.
std::string flag_name(const std::string& argument);

// Returns the value of the flag at `*index`, and advances that if the value is the next argument.
base::Result<std::string> take_value(std::span<const std::string> arguments, ValueType type,
                                     std::size_t* index);

// One more occurrence of a flag. Depending on its type, it replaces or extends the earlier ones.
void add_value(ValueType type, std::string value, std::vector<std::string>* values);

// Removes --bind-address and --secure-port from `flags`, and returns them as host:port.
std::string take_listen_address(Values* flags);

// The release that --emulated-version names. `fallback` if the flag is absent or invalid.
api::Release release_in(const Values& flags, api::Release fallback);

}  // namespace hosts::upstream_flags
