#include "hosts/settings/config_lines.h"

#include <fmt/format.h>

#include <cctype>
#include <set>

#include "base/file.h"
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

base::Status comment_out_repeated_keys(
    const std::string& file, const std::function<bool(const std::string& line)>& is_stale) {
    TRY(const std::string before, base::read_file(file));

    std::set<std::string> keys;
    std::string after;
    bool is_repeated = false, changed = false;
    for (const std::string& line : lines_of(before)) {
        if (!line.empty() && std::isalpha(static_cast<unsigned char>(line[0])) != 0) {
            is_repeated = !keys.insert(line.substr(0, line.find(':'))).second && is_stale(line);
            if (is_repeated)
                fmt::print(stderr, "{}: commented out \"{}\", which an earlier line overrides\n",
                           file, line);
        }
        changed = changed || is_repeated;
        after += (is_repeated && !line.empty() ? "# " : "") + line + "\n";
    }
    return changed ? base::write_file_atomic(file, after, 0600) : base::Status();
}

}  // namespace tools
