#include "hosts/upstream_flags/syntax.h"

#include <algorithm>

namespace hosts::upstream_flags {

std::string flag_name(const std::string& argument) {
    // The value of another flag may also begin with -v.
    if (argument.starts_with("-v") && argument.find_first_not_of("=0123456789", 2) == argument.npos)
        return "v";
    if (!argument.starts_with("--")) return "";
    std::string name = argument.substr(2, argument.find('=') - 2);
    std::ranges::replace(name, '_', '-');
    return name;
}

base::Result<std::string> take_value(std::span<const std::string> arguments, ValueType type,
                                     std::size_t* index) {
    const std::string& argument = arguments[*index];
    if (const auto equals = argument.find('='); equals != argument.npos)
        return argument.substr(equals + 1);
    if (argument.starts_with("-v") && argument.size() > 2) return argument.substr(2);
    if (type == ValueType::kBool) return std::string("true");
    // An ignored flag must not swallow the next flag.
    if (*index + 1 == arguments.size() || arguments[*index + 1].starts_with("--"))
        return base::invalid_argument(argument + ": a value is required");
    return arguments[++*index];
}

std::string take_listen_address(Values* flags) {
    const auto take = [&](const char* flag, const std::string& fallback) {
        const auto entry = flags->extract(flag);
        return entry && !entry.mapped().back().empty() ? entry.mapped().back() : fallback;
    };
    const std::string host = take("bind-address", "0.0.0.0");
    return (host.find(':') == host.npos ? host : "[" + host + "]") + ":" +
           take("secure-port", "6443");
}

void add_value(ValueType type, std::string value, std::vector<std::string>* values) {
    if (values->empty() || type == ValueType::kTexts || type == ValueType::kFiles)
        values->push_back(std::move(value));
    else if (type != ValueType::kList || values->back().empty())
        values->back() = std::move(value);
    else if (!value.empty())
        values->back() += "," + value;
}

api::Release release_in(const Values& flags, api::Release fallback) {
    const auto it = flags.find("emulated-version");
    if (it == flags.end() || it->second.back().empty()) return fallback;
    return api::parse_release(it->second.back()).value_or(fallback);
}

}  // namespace hosts::upstream_flags
