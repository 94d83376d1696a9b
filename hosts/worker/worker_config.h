#pragma once
// The settings of a worker's config.yaml.

#include "hosts/worker/layout.h"

namespace tools {

// Whether a kubelet may register its Node with this KEY=VALUE. Pure.
base::Status check_node_label(const std::string& text);

struct NodeTaint {
    std::string key;
    std::string value;
    std::string effect;
};
// From KEY[=VALUE]:EFFECT. Pure.
base::Result<NodeTaint> parse_node_taint(const std::string& text);
base::Status check_node_taint(const std::string& text);

// InvalidArgument names `source`, the line and the key. Pure.
base::Result<WorkerConfig> parse_worker_config(std::string_view text, const std::string& source);
// Pure.
std::string worker_config_text(WorkerConfig config);

// NotFound if this host is no worker. Blocking.
base::Result<WorkerConfig> read_worker_config();

}  // namespace tools
