#include "apiserver/operations/scan.h"

namespace apiserver {

Scan begin_scan(const ObjectCache& cache, const Selection& selection, std::string_view from,
                std::size_t most) {
    Scan scan;
    const bool takes_all = selection.everything();
    const auto visit = [&](const CachedPtr& object) {
        if (!takes_all && (!scan.is_complete() || base::turn_is_over())) {
            scan.objects.push_back(object);
        } else if (selection.matches(*object)) {
            scan.objects.push_back(object);
            ++scan.checked;
        }
        return scan.checked < most;
    };
    selection.for_each_candidate(cache, visit, from);
    return scan;
}

base::Awaitable<std::vector<CachedPtr>> finish_scan(Scan scan, const Selection* selection,
                                                    std::size_t most) {
    std::size_t found = scan.checked;
    for (std::size_t i = scan.checked; i < scan.objects.size() && found < most; ++i) {
        if (base::turn_is_over()) co_await base::yield();
        CachedPtr object = std::move(scan.objects[i]);
        if (selection->matches(*object)) scan.objects[found++] = std::move(object);
    }
    scan.objects.resize(found);
    co_return std::move(scan.objects);
}

}  // namespace apiserver
