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
    std::string path_prefix;  // of the server's URL; only read_user_kubeconfig() allows one
};

// The current context, by kubectl's rules. `path` "": the files of $KUBECONFIG, merged, or
// ~/.kube/config. InvalidArgument names the file and the field, also for what coxctl does not
// support: credential plugins, passwords and proxies.
base::Result<Kubeconfig> read_kubeconfig(const std::string& path);

// The same for a short command that a person runs against any cluster. It runs the credential
// plugin once, so the credentials may expire. `context` "": the current one.
base::Result<Kubeconfig> read_user_kubeconfig(const std::string& path, const std::string& context);

// The same by kube-apiserver's rules for a webhook. `request` receives the URL's path, or "/", and
// the header for basic authentication. A user that is not defined has no credentials.
base::Result<Kubeconfig> read_webhook_kubeconfig(const std::string& path, net::Request* request);

struct KubeconfigUser {
    net::PemSource certificate;
    net::PemSource key;
    std::string authorization;  // the value of that header; may be empty
};
// By name. The user of the current context also has the name "".
using KubeconfigUsers = std::map<std::string, KubeconfigUser>;
base::Result<KubeconfigUsers> read_kubeconfig_users(const std::string& path);

}  // namespace api
