#pragma once
// The JSON of a ProcessStatus. Releases may differ, so a reader ignores unknown fields. Pure.

#include <boost/json/value.hpp>
#include <string_view>

#include "base/process_status.h"

namespace api {

// On the datastore's client port.
inline constexpr std::string_view kProcessStatusPath = "/coxswain/v1/status";

// Leaves out the parts that are unknown.
boost::json::value status_json(const base::ProcessStatus& status);

// DataLoss if `text` is not such JSON.
base::Result<base::ProcessStatus> parse_status_json(std::string_view text);

}  // namespace api
