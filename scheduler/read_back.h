#pragma once
// A write that fails without being rejected may have succeeded. The scheduler has to find out
// before it gives the node's capacity or the devices to another pod.

#include "api/client/client.h"
#include "api/status.h"
#include "base/conditions.h"

namespace scheduler {

// Reads the object from the API server, and retries until the server responds. Null if the object
// is gone or replaced, or if the read is rejected. Fails only when cancelled.
template <class T>
base::Task<api::Ptr<T>> read_back(std::shared_ptr<api::Client> client, api::Ptr<T> object) {
    const auto& meta = object->metadata();
    for (base::Retry retry({base::Millis(50), base::Millis(5000)});;) {
        const auto live = co_await client->template get<T>(meta.namespace_(), meta.name());
        if (live && (*live)->metadata().uid() == meta.uid()) co_return *live;
        if (live || (api::http_status(live.error()) < 500 && api::http_status(live.error()) != 429))
            co_return api::Ptr<T>();
        CO_TRY_VOID(co_await base::sleep_for(retry.next_pause()));
    }
}

}  // namespace scheduler
