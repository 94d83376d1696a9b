#include "kvstore/node/history_compactor.h"

#include "base/log.h"
#include "kvstore/core/shared_compaction.h"

namespace kvstore {

base::Awaitable<void> compact_history(std::shared_ptr<Client> store, base::Millis interval) {
    SharedCompaction shared;
    for (;;) {
        if (auto slept = co_await base::sleep_for(interval); !slept) co_return;
        auto claim = shared.claim();
        auto answer = co_await store->txn(std::move(claim));
        if (!answer) {
            LOG_WARN("compaction", "cannot compact the datastore: {}", answer.error().message);
            continue;
        }
        const auto revision = shared.claimed(*answer);
        if (!revision) continue;
        etcdserverpb::CompactionRequest request;
        request.set_revision(*revision);
        auto done = co_await store->compact(std::move(request));
        if (done)
            LOG_INFO("compaction", "compacted the datastore to revision {}", *revision);
        else if (done.error().code != base::Code::kOutOfRange)  // it is already
            LOG_WARN("compaction", "cannot compact to revision {}: {}", *revision,
                     done.error().message);
    }
}

}  // namespace kvstore
