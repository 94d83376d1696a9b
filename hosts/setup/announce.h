#pragma once
// What a command prints once it has started this host's node. Blocking; main thread.

#include "hosts/node/master_host.h"

namespace tools {

// After a checkup.
void say_ready(const MasterHost& host);
void warn_without_systemd();
// Both of those, and how to use the kubeconfig.
void announce_new_node(const MasterHost& host);

}  // namespace tools
