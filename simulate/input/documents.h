#pragma once
// The values in a text file, as kubectl, editors and shells save them. Pure.

#include <boost/json/value.hpp>
#include <string>
#include <vector>

#include "base/result.h"

namespace simulate {

// Replaces the container logs of `kubectl cluster-info dump` with blanks, which keeps the line
// numbers. False if the text ends in a log.
bool blank_out_logs(std::string* text);

// YAML documents or consecutive JSON values, in UTF-8. Errors name `file`.
base::Result<std::vector<boost::json::value>> parse_documents(std::string text,
                                                              const std::string& file);

}  // namespace simulate
