#pragma once
// A watch of the API loop, read on another loop of the same process.

#include <memory>

#include "apiserver/operations/watch.h"
#include "api/client/client.h"

namespace apiserver {

// Events that are brought to a reader before it asks for them, so that it need not wake the API
// loop for each. Further ones wait in the CacheWatch, which cuts off who is too slow.
inline constexpr std::size_t kEventsAhead = 256;
inline constexpr std::size_t kBytesAhead = 4 << 20;  // of their objects, as stored

// The object without the fields that `filter` removes, which are usually not even decoded. `filter`
// may be null.
api::ObjectPtr decode_filtered(const Cached& object, const api::FieldFilter* filter);

// Called on `api_loop`, which has to outlive the stream. `filter` may be null.
std::shared_ptr<api::WatchStream> make_local_watch(base::Loop& api_loop,
                                                   std::shared_ptr<CacheWatch> watch,
                                                   std::shared_ptr<const api::FieldFilter> filter);

}  // namespace apiserver
