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

// In RFC 3339.
std::string utc_text(hosts::Clock::time_point time);
// The value of --ttl, which must be at least a second.
base::Result<std::chrono::seconds> parse_ttl(const std::string& text);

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
