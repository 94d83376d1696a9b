#pragma once
// `coxctl separate`: the directories from which a datastore member, an API server, the controllers
// or the scheduler run as processes of their own on hosts. Each directory has a config.yaml, the
// process's credentials, and the file `separate-role`. Datastore members and API servers get the
// keyring, from which they make and renew their certificates (hosts/keys/keeper.h). The controllers
// and the scheduler get a kubeconfig, and no access to the datastore. Blocking; main thread.

#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

class MasterHost;

struct SeparateClusterOptions {
    std::string directory;               // of this host's datastore member
    std::string name;                    // of that member; empty for the hostname
    std::vector<std::string> stores;     // NAME=HOST of every member
    std::vector<std::string> api_names;  // HOST or HOST:PORT; clients use the first
    std::vector<std::string> settings;   // "key: value" lines for config.yaml
};
// Creates a keyring, and the directory of the first datastore member. It starts no process.
// InvalidArgument names the flag.
base::Status init_separate_cluster(const SeparateClusterOptions& options);

struct ProcessRequest {
    std::string role;  // store, apiserver, controllers or scheduler
    std::string name;
    std::string address;                // of an API server, or of a member that joins later
    std::string server;                 // for the controllers and the scheduler; may be empty
    std::string output;                 // the directory to write, which must be empty or new
    std::string install_directory;      // where the process will find it; empty for the default
    std::vector<std::string> settings;  // "key: value" lines for config.yaml
};
// Writes the directory of another process of the cluster that `host` belongs to. That is a
// datastore member from this file, or a control-plane node. An API server and a member that joins
// need a running datastore. InvalidArgument names the flag, and nothing is written then.
base::Status issue_process(const MasterHost& host, const ProcessRequest& request);

}  // namespace tools
