#pragma once
// The contents of flags.tsv and feature_gates.tsv, which are compiled in. Any thread.

#include <string_view>
#include <vector>

#include "hosts/upstream_flags/translate.h"

namespace hosts::upstream_flags {

enum class Support {
    kSame,      // the argument lists values that are not supported
    kRenamed,   // the argument is Coxswain's name
    kSeparate,  // only where the component runs alone; the argument is its name there, if different
    kChecked,   // translate.cc accepts the list items that describe Coxswain's behavior
    kFixed,     // the argument lists the accepted values
    kIgnored,
    kRejected,
};

enum class ValueType {
    kBool,
    kText,
    kSeconds,  // a duration, which Coxswain takes in whole seconds
    kFile,
    kList,   // comma-separated; repeating the flag appends
    kTexts,  // one value for each repetition
    kFiles,
};

struct FlagInfo {
    Support support = Support::kRejected;
    ValueType type = ValueType::kText;
    std::string_view argument;
    std::string_view note;
};

using FlagTable = std::map<std::string_view, FlagInfo>;
const FlagTable& flags_of(Component component);
// Null if the component has no such flag.
const FlagInfo* find_flag(Component component, std::string_view name);
// The accepted value of a feature gate: "true", "false", "both", or "any" if it has no effect.
// Empty if the gate is unknown.
std::string_view feature_gate_value(std::string_view name, api::Release release);

// Views into `text`, without surrounding spaces. None for empty text.
std::vector<std::string_view> split_fields(std::string_view text, char separator);

}  // namespace hosts::upstream_flags
