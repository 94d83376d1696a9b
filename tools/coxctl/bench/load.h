#pragma once
// The load of `coxctl bench` on one etcd v3 datastore. Each method blocks, and runs an event loop
// on the calling thread.

#include <functional>

#include "kvstore/admin/store_call.h"
#include "tools/coxctl/bench/latencies.h"

namespace tools::bench {

enum class Workload {
    kPut,    // of new keys
    kGet,    // of random keys that were put before
    kWatch,  // puts of new keys, each of which every watcher receives
};

struct Options {
    // A measurement has this many operations, which are puts in the case of kWatch. If that is 0,
    // it ends after `duration`, or earlier if it would write too much: see
    // Measurement::is_cut_short.
    std::int64_t operations = 0;
    base::Millis duration{0};
    int value_bytes = 256;
    int batch = 1;  // puts in each request; more than one are a transaction
    int watchers = 48;
    int connections = 12;
    bool is_serializable = false;
    // Called ten times a second with the operations so far. Returning false interrupts the load.
    std::function<bool(std::int64_t)> on_progress;
};

struct Measurement {
    std::int64_t count = 0;  // of keys put, of keys read, or of events received
    double seconds = 0;
    // Of each request, or from the start of a put until a watcher has its event.
    Latencies latencies;
    // It had put 256 MiB, or a quarter of the space that was left below the datastore's quota.
    bool is_cut_short = false;
    double client_cpu_share = 0;  // of the calling thread: near 1, the client limits the rate
};

struct Written {
    std::int64_t keys = 0;  // that were sent
    bool has_unanswered_put = false;
};

class Load {
  public:
    explicit Load(Target target);

    // Of all keys, and of no other Load. Key N is this, the eight hexadecimal digits of
    // N * 2654435761 modulo 2^32, a hyphen and N.
    const std::string& prefix() const { return prefix_; }
    std::int64_t keys() const { return written_.keys; }

    // `clients` is the number of concurrent requests. The first failed request fails the
    // measurement, and an interruption returns Cancelled. In each case, no request is in flight
    // afterwards. kGet requires keys().
    base::Result<Measurement> measure(Workload workload, int clients, const Options& options);

    // Deletes the keys, in slices if there are many. It is not interrupted. It also fails if a put
    // had no response, because that may still be applied.
    base::Status remove_keys();

  private:
    Target target_;
    std::string prefix_;
    Written written_;
};

}  // namespace tools::bench
