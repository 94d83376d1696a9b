#pragma once
// What hollow nodes are told.

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace CLI {
class App;
}

namespace tools {

struct HollowConfig {
    int count = 1;
    std::string node_prefix = "hollow-node-";
    std::int64_t start_delay_ms = 500;
    std::string kubelet_address;  // a loopback address for each node when empty
    std::string logs_file;
    std::string exec_file;
    bool only_jobs_end = false;
    std::string port_forward_to;      // a port of this host, or a file
    std::vector<std::string> stages;  // files of KWOK's
    std::string adopt;                // a label selector
    std::string nodes_file;
    bool wire = false;
    int wire_concurrency = 200;
    std::int64_t wire_report_ms = 1000;
};

void add_flags(CLI::App& app, HollowConfig& config);
// InvalidArgument names the flag.
base::Status check(const HollowConfig& config);

}  // namespace tools
