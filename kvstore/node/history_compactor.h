#pragma once
// Keeps a store's history short for as long as the task runs: what is older than `interval` goes,
// looked at once an interval, whichever store it is (kvstore/core/shared_compaction.h). Who watches
// or reads the present notices nothing. Failures are logged, and the next interval tries again. On
// the client's loop; ends when its task group is stopped.

#include <memory>

#include "base/coro.h"
#include "kvstore/client.h"

namespace kvstore {

base::Awaitable<void> compact_history(std::shared_ptr<Client> store, base::Millis interval);

}  // namespace kvstore
