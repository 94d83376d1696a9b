#pragma once
// The directories of a worker's local PVs. The Node's annotations only say which PVs to look at
// (api/worker_names.h). Each PV itself decides what happens to its directory. Blocking.

#include <boost/json/value.hpp>
#include <functional>
#include <string>

#include "base/result.h"

namespace tools {

// Returns the PV of that name. NotFound if there is none.
using VolumeReader = std::function<base::Result<boost::json::value>(const std::string& name)>;

// Creates and deletes directories in `directory`, and adds the responses to `annotations`. One
// volume's failure does not hold up the others.
base::Status serve_volumes(const boost::json::value& node, const VolumeReader& read,
                           const std::string& directory, boost::json::object* annotations);

// An error that names the largest volume, if the disk is full and the volumes hold more than is
// free.
base::Status check_volume_space(const std::string& directory);

}  // namespace tools
