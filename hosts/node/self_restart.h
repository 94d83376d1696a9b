#pragma once
// The occasions on which a server ends or restarts itself.

#include <memory>

#include "base/coro.h"
#include "hosts/keys/host_files.h"
#include "kvstore/client.h"

namespace tools {

// Shuts this process down as SIGTERM does. Then systemd starts it again, or else it executes its
// own command line. Any thread; later calls do nothing.
void restart_self();
// The same for a process that is about to exit anyway. Call it once.
void restart_after_exit();

// Runs until it is cancelled or `store` is fenced (hosts/coordination/fence.h). From then on the
// API server would return stale data. So a server that runs on etcd exits at once, and one with a
// datastore of its own restarts as a standby.
base::Awaitable<void> stop_serving_when_fenced(std::shared_ptr<kvstore::Client> store,
                                               hosts::HostFiles files, bool is_on_etcd);

}  // namespace tools
