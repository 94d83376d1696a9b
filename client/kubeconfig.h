#pragma once
// How kubectl would reach the Kubernetes API: server, trust and identity out of a kubeconfig.

#include <string>

#include "net/client.h"

namespace api {

struct Kubeconfig {
    net::ClientOptions client;
    net::Headers impersonation;  // for every request
    std::string namespace_name = "default";
};

// The current context, by kubectl's rules. `path` "": the files of $KUBECONFIG, merged, or
// ~/.kube/config. InvalidArgument names the file and the field, also for what coxctl does not
// support: credential plugins, passwords and proxies.
base::Result<Kubeconfig> read_kubeconfig(const std::string& path);

}  // namespace api
