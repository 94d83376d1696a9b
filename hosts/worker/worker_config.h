#pragma once
// The settings of a worker's config.yaml.

#include "hosts/worker/layout.h"

namespace tools {

// InvalidArgument names `source`, the line and the key. Pure.
base::Result<WorkerConfig> parse_worker_config(std::string_view text, const std::string& source);
// Pure.
std::string worker_config_text(WorkerConfig config);

// NotFound if this host is no worker. Blocking.
base::Result<WorkerConfig> read_worker_config();

}  // namespace tools
