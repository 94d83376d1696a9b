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
// volume's failure does not hold up the others. Each call closes `directory` to other users.
base::Status serve_volumes(const boost::json::value& node, const VolumeReader& read,
                           const std::string& directory, boost::json::object* annotations);

// An error if the Node, which may be null, has disk pressure: evicting a pod does not free its
// volume. Then, or if the disk is full, it names a volume that holds more than is free.
base::Status check_volume_space(const boost::json::value& node, const std::string& directory);

// A runtime must write a file to record that a container has ended, so on a full disk no pod could
// be deleted. This allocates the file `path` while there is space. Each call that finds no free
// block gives up only a slice of it, because a pod that still writes takes what it gets.
base::Status keep_runtime_reserve(const std::string& path);

}  // namespace tools
