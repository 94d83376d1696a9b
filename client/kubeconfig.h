#pragma once
// How kubectl would reach the Kubernetes API: server, trust and identity out of a kubeconfig.

#include <map>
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

// The same for a webhook, whose server URL may have a path. `target` receives the path, or "/".
base::Result<Kubeconfig> read_webhook_kubeconfig(const std::string& path, std::string* target);

struct KubeconfigUser {
    net::PemSource certificate;
    net::PemSource key;
    std::string authorization;  // the value of that header; may be empty
};
// By name. The user of the current context also has the name "".
using KubeconfigUsers = std::map<std::string, KubeconfigUser>;
base::Result<KubeconfigUsers> read_kubeconfig_users(const std::string& path);

}  // namespace api
