#pragma once
// Finds the cached objects that a selection matches, as of one moment, without holding the loop for
// long. API loop.

#include <cstdint>
#include <vector>

#include "apiserver/operations/selection.h"

namespace apiserver {

struct Scan {
    // In key order. The first `checked` match, and the others have not been looked at.
    std::vector<CachedPtr> objects;
    std::size_t checked = 0;

    bool is_complete() const { return checked == objects.size(); }
};

// Matches objects from the key `from` on until it has `most`, or until the turn is over. In that
// case it takes all remaining candidates.
Scan begin_scan(const ObjectCache& cache, const Selection& selection, std::string_view from = {},
                std::size_t most = SIZE_MAX);
// Matches the rest, in further turns. `selection` outlives the call.
base::Awaitable<std::vector<CachedPtr>> finish_scan(Scan scan, const Selection* selection,
                                                    std::size_t most = SIZE_MAX);

}  // namespace apiserver
