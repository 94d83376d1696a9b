#pragma once
// The reader of every YAML file that people write for us. It drops nothing: a repeated key, and a
// document that would be ignored, are errors. It accepts UTF-8, and UTF-16 with a byte order mark.
// Errors are InvalidArgument, as "NAME:LINE: problem". Request bodies use yaml.h. Pure; any thread.

#include <boost/json/value.hpp>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace api {

// Where a host directory has the files of the cluster specification. They were checked when it was
// applied, and a node must start with whatever is stored. So if a file's name contains this, the
// last of its repeated keys counts, and surplus documents are ignored.
inline constexpr const char* kInstalledFiles = "/spec-files/";

struct YamlRules {
    // Each scalar except null is a string, so that `no` and `0123` stay as they are written.
    bool keeps_text = false;
    // A key may be repeated with the same value.
    bool allows_equal_repeats = false;
};

struct YamlDocument {
    boost::json::value root;
    // Where each entry begins, from 1, by its path such as ".steps[0].at". The root's path is "".
    std::map<std::string, std::size_t> lines;

    // That of the nearest parent, for an entry that is absent or comes from an alias.
    std::size_t line_of(std::string path) const;
};

// The only document that is not empty. Without one, the root is null.
base::Result<YamlDocument> read_yaml_file(std::string_view text, std::string_view name,
                                          YamlRules rules = {});
// All documents that are not empty.
base::Result<std::vector<boost::json::value>> read_yaml_documents(std::string_view text,
                                                                  std::string_view name,
                                                                  YamlRules rules = {});

}  // namespace api
