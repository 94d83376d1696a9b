#pragma once
// Line-based edits of the server's YAML configuration file. Unlike parsing and rewriting the file,
// they preserve the operator's comments and formatting. Keys are top-level keys.

#include <string>

namespace tools {

bool has_key(const std::string& yaml, const std::string& key);
// Removes the key's line and the indented lines that follow it.
std::string without_key(const std::string& yaml, const std::string& key);

}  // namespace tools
