#pragma once
// YAML as kubectl and the API server read it: one document to a JSON value. Plain scalars are
// resolved as by Go's yaml.v2 (YAML 1.1); anchors and merge keys work. Pure.

#include <boost/json/value.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "api/codec/json.h"
#include "base/result.h"

namespace api {

// The first document; null when there is none. InvalidArgument with a line number when it is not
// YAML, or no text at all; also when it is nested too deep, or its aliases expand it beyond a
// Budget and 64 times its size. Keys that a map has twice are no error: they are added to
// `duplicates`, where given
// (`line 2: key "a" already set in map`), and the last one counts.
base::Result<boost::json::value> parse_yaml(std::string_view text,
                                            JsonProblems* duplicates = nullptr);
// All documents of a file, the empty ones left out.
base::Result<std::vector<boost::json::value>> parse_yaml_documents(
    std::string_view text, JsonProblems* duplicates = nullptr);

// A configuration file of this type. Unknown and duplicate fields are errors.
base::Status read_settings(std::string_view text, const TypeMeta& type,
                           google::protobuf::Message* out);

// As sigs.k8s.io/yaml writes it: keys sorted, text quoted where it would be read as something else.
std::string to_yaml(const boost::json::value& value);

}  // namespace api
