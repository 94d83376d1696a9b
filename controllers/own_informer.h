#pragma once
// For controllers that need few objects of a resource of which there may be very many: they have an
// informer of their own with a selector, which starts and stops with them.

#include "api/client/controller.h"

namespace controllers {

// True while `informer` is not filled yet: `key` then comes again a little later.
inline bool wait_for(const api::Informer& informer, api::WorkQueue& queue, const std::string& key) {
    constexpr base::Millis kPause{20};
    if (informer.has_synced()) return false;
    queue.add_after(key, kPause);
    return true;
}

}  // namespace controllers
