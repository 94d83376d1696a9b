#include "hosts/settings/config_lines.h"

#include "hosts/system/text.h"

namespace tools {

bool has_key(const std::string& yaml, const std::string& key) {
    return ("\n" + yaml).find("\n" + key + ":") != std::string::npos;
}

std::string without_key(const std::string& yaml, const std::string& key) {
    std::string out;
    bool skipping = false;
    for (const std::string& line : lines_of(yaml)) {
        if (!line.starts_with(' ') && !line.starts_with("- "))
            skipping = line.starts_with(key + ":");
        if (!skipping) out += line + "\n";
    }
    return out;
}

}  // namespace tools
