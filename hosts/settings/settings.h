#pragma once
// Parser for the server's config.yaml: one YAML mapping from flag names to scalars or lists. Values
// stay text, so `name: no` and `cluster-token: 0123` mean what they would on a command line. Pure.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace tools {

struct Setting {
    std::string key;
    int line = 0;  // of the key, from 1
    bool is_null = false;
    // One element for a scalar, one per item for a list. Nullopt: null or a nested collection.
    std::vector<std::optional<std::string>> values;
};

struct Settings {
    std::vector<Setting> entries;  // in file order

    // The scalar values of the entry with this key; empty if there is none.
    std::vector<std::string> list(std::string_view key) const;
    // The first of list(key), or `fallback`.
    std::string text(std::string_view key, std::string_view fallback = "") const;
};

// Fails as api::read_yaml_file() does, and for anything but a mapping. A key may be repeated with
// the same value.
base::Result<Settings> parse_settings(std::string_view text, std::string_view source);

// InvalidArgument, naming `flag`, unless `path` can be stored in config.yaml and a systemd unit.
base::Status check_storable_path(std::string_view flag, std::string_view path);

}  // namespace tools
