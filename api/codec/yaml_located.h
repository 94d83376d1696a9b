#pragma once
// What the YAML parser tells the reader of files, beyond the values. Pure; any thread.

#include <optional>

#include "api/codec/yaml_file.h"

namespace api::codec {

struct RepeatedKey {
    std::size_t line = 0;
    std::string key;
    bool is_top_level = false;
    bool has_same_value = false;
};

struct YamlFault {
    std::size_t line = 0;
    std::string problem;  // libyaml's words, if it has found the fault
};

struct LocatedYaml {
    bool keeps_text = false;     // as in YamlRules
    bool records_lines = false;  // of all entries, and not only of the roots

    std::vector<YamlDocument> documents;  // up to the fault, without the empty ones
    std::vector<RepeatedKey> repeats;
    std::size_t line_of_local_tag = 0;  // the first, such as !name
    std::optional<YamlFault> fault;
};

// Fills the results in `out`, according to its two options.
void parse_located_yaml(std::string_view text, LocatedYaml* out);

}  // namespace api::codec
