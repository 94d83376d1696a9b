#pragma once
// `coxctl init`: makes this host the first control-plane node of a new cluster. Blocking; main
// thread.

#include <optional>
#include <string>
#include <vector>

#include "hosts/setup/member_worker.h"

namespace tools {

struct InitOptions {
    HostOptions host;
    bool dry_run = false;
    std::optional<MemberWorker> worker;
    std::vector<std::string> api_names;
    std::vector<std::string> settings;  // lines of the specification
    std::string spec;                   // a file with more of them
    std::string vip;
    // Of a kubeadm cluster to start from.
    std::string snapshot;
    std::string pki;
    int members = 3;           // for how many control-plane nodes it prints a token
    bool has_members = false;  // the user has chosen that number
};

// Returns when it serves, and prints the commands that join other hosts. A control plane that does
// not start is removed again.
base::Status init_host(InitOptions options);

}  // namespace tools
