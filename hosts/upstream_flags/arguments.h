#pragma once
// Upstream's flags on the command line and in the config file of a `coxswain` command. A flag that
// the command defines itself keeps that meaning. Pure.

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "hosts/upstream_flags/translate.h"

namespace hosts::upstream_flags {

class FlagAdapter {
  public:
    // The first of `components` that has a flag decides its meaning. `is_defined` tells whether the
    // command has a flag, by its name without dashes.
    FlagAdapter(std::vector<Component> components,
                std::function<bool(const std::string&)> is_defined)
        : components_(std::move(components)), is_defined_(std::move(is_defined)) {}

    // Whether `flag` is upstream's, and the command does not define it.
    bool adapts(const std::string& flag) const;
    // For such a flag. A key in the result is one that the command defines. InvalidArgument names
    // the flag.
    base::Result<Translation> adapt(const std::string& flag, const std::string& value);
    // Renames or removes such flags, and leaves all other arguments as they are.
    base::Result<std::vector<std::string>> adapt(std::span<const std::string> arguments);

    // Checks the values that depend on the release, which is known only after all flags.
    base::Status check_deferred(api::Release release) const;
    // A line for each flag so far that has no effect.
    const std::vector<std::string>& notes() const { return notes_; }

  private:
    const Component* component_of(const std::string& flag) const;

    std::vector<Component> components_;
    std::function<bool(const std::string&)> is_defined_;
    std::vector<std::string> notes_;
    std::vector<std::pair<std::string, std::string>> deferred_;  // flag and value
};

// `coxswain translate-flags`: the text of a config.yaml for `coxswain server`, from upstream
// command lines that are separated by "--". InvalidArgument has a line for each flag that blocks.
base::Result<std::string> config_from_command_lines(std::span<const std::string> words);

}  // namespace hosts::upstream_flags
