#pragma once
// The credential plugins of a kubeconfig (client.authentication.k8s.io). Blocking.

#include <boost/json/value.hpp>
#include <map>
#include <string>
#include <vector>

#include "net/client.h"

namespace api {

struct ExecPlugin {
    std::string api_version;
    std::vector<std::string> command;  // the program, and its arguments
    std::map<std::string, std::string> environment;
    bool is_interactive = false;  // it gets standard input
    boost::json::value cluster;   // spec.cluster of its request; may be null
};

// Runs the plugin once, without a shell, and puts its token or certificate into `out`, which has
// TLS. Its standard error is ours. NotFound if the program is missing. No error quotes its output.
base::Status run_exec_plugin(ExecPlugin plugin, net::ClientOptions* out);

}  // namespace api
