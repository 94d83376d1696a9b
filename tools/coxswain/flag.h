#pragma once
// Flags of `coxswain`, each with its environment variable: COXSWAIN_DATA_DIR for --data-dir.

#include <CLI/CLI.hpp>
#include <string>

#include "base/duration.h"

namespace tools {

inline std::string variable_of(const std::string& flag_name) {
    std::string out = "COXSWAIN_" + flag_name;
    for (auto& c : out)
        c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
    return out;
}

// What `value` holds is the default.
template <class T>
CLI::Option* flag(CLI::App& app, const std::string& name, T& value, const std::string& help) {
    return app.add_option("--" + name, value, help)
        ->envname(variable_of(name))
        ->capture_default_str();
}

inline void duration_flag(CLI::App& app, const std::string& name, base::Millis& value,
                          const std::string& help, const std::string& default_text) {
    const auto read = [name, &value](const std::string& text) {
        const auto parsed = base::parse_duration(("--" + name).c_str(), text);
        if (!parsed) throw CLI::ValidationError(parsed.error().message);
        value = *parsed;
    };
    app.add_option_function<std::string>("--" + name, read, help)
        ->envname(variable_of(name))
        ->default_str(default_text);
}

// --name and --no-name.
inline CLI::Option* toggle(CLI::App& app, const std::string& name, bool& value,
                           const std::string& help) {
    return app.add_flag("--" + name + ",!--no-" + name, value, help)
        ->envname(variable_of(name))
        ->default_str(value ? "true" : "");
}

}  // namespace tools
