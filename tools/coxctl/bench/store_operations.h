#pragma once
// The operations of a workload on an etcd v3 datastore.

#include <atomic>
#include <memory>
#include <vector>

#include "kvstore/admin/store_call.h"
#include "tools/coxctl/bench/driver.h"
#include "tools/coxctl/bench/workload.h"

namespace tools::bench {

// The keys of all loads on one datastore. All threads of a load share it, and change only what is
// atomic.
struct Keys {
    // What a write is assumed to take beside its value.
    static constexpr std::int64_t kOverheadBytes = 100;

    // The prefix, the eight hexadecimal digits of `number` * 2654435761 modulo 2^32, a hyphen and
    // `number`. The keys of a queue or a lock begin with such a name.
    std::string name_of(std::int64_t number) const;

    std::string prefix;
    std::atomic<std::int64_t> next_number = 0;
    // The set from which operations choose.
    std::int64_t first = 0;
    std::int64_t count = 0;
    // The last known revision of each of those. Empty unless the workload compares and swaps.
    std::vector<std::atomic<std::int64_t>> revisions;
    // Some numbers below `next_number` may have no key.
    std::atomic<bool> has_gaps = false;
    std::atomic<bool> has_unanswered_request = false;
    std::atomic<std::int64_t> last_put_revision = 0;
    std::atomic<std::int64_t> bytes_left = 0;  // that a timed load may write
};

// The arguments outlive it.
std::unique_ptr<Session> make_store_session(Thread& thread, const Target& target,
                                            const Workload& workload, Keys& keys);

}  // namespace tools::bench
