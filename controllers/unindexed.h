#pragma once
// An object that crashes an index is quarantined (base/quarantine.h): it stays in its cache, but
// the indexes lack it. Controllers delete and detach what they do not find there, so those that may
// need the object wait until it is deleted. On the controllers' loop.

#include <string_view>

#include "api/client/informer.h"

namespace controllers {

// Whether the controller of this Row must not start yet. One that works within a namespace starts,
// and api::Controller holds back the keys of the object's namespace.
bool waits_for_unindexed(std::string_view row, const api::Informers::Requested& caches);

// Ends the quarantine of the objects that `caches` show to be deleted. Returns whether any is left.
bool release_unindexed(const std::vector<const api::Informer*>& caches);

}  // namespace controllers
