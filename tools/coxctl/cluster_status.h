#pragma once
// `coxctl cluster status`: what the processes of a local cluster report. Blocking; main thread.

#include <boost/json/object.hpp>

#include "hosts/local/cluster.h"

namespace tools {

// The document of `-o json`. A member that does not respond costs one timeout.
boost::json::object cluster_status_json(const Cluster& cluster);

// Prints that document, or a table. After printing, it returns Unavailable if the datastore has no
// quorum.
base::Status print_cluster_status(const Cluster& cluster, bool as_json);

}  // namespace tools
