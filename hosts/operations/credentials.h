#pragma once
// `coxctl token list`, `token delete` and `kubeconfig create`. Blocking; main thread.

#include <string>
#include <vector>

#include "hosts/node/master_host.h"

namespace tools {

class Cluster;

// Prints the join tokens and the bootstrap tokens, without their secrets.
base::Status print_tokens(const MasterHost& host, bool as_json);
// `token` is an ID or a whole token, of either kind. NotFound if there is none.
base::Status delete_token(const MasterHost& host, const std::string& token);
base::Status delete_all_tokens(const MasterHost& host);

struct KubeconfigRequest {
    std::string user;
    std::vector<std::string> groups;
    std::string ttl = "24h";
};
// Needs only this node's files. InvalidArgument names the flag.
base::Status print_kubeconfig(const MasterHost& host, const KubeconfigRequest& request);
// The same for a local cluster. InvalidArgument if it is insecure, and so has no CA.
base::Status print_kubeconfig(const Cluster& cluster, const KubeconfigRequest& request);

}  // namespace tools
