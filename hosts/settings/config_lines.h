#pragma once
// Line-based edits of the server's YAML configuration file. Unlike parsing and rewriting the file,
// they preserve the operator's comments and formatting. Keys are top-level keys.

#include <functional>
#include <string>

#include "base/result.h"

namespace tools {

bool has_key(const std::string& yaml, const std::string& key);
// Removes the key's line and the indented lines that follow it.
std::string without_key(const std::string& yaml, const std::string& key);

// Earlier releases ignored a key that an earlier line had set. This comments such entries out, if
// `is_stale` for their first line, and reports each on standard error.
base::Status comment_out_repeated_keys(
    const std::string& file, const std::function<bool(const std::string& line)>& is_stale);

}  // namespace tools
