#pragma once
// Workload: what the operations of a load are, and which keys they choose. Pure.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/result.h"

namespace tools::bench {

// docs/bench.md has the requests of each. On the Kubernetes API, the keys are ConfigMaps.
enum class Operation : std::uint8_t {
    kGet,
    kPut,
    kInsert,
    kCreate,
    kCas,
    kReadModifyWrite,
    kRange,
    kDelete,
    kLease,
    kWatch,
    kQueue,
    kLock,
    kRollout,  // only on the Kubernetes API
};
std::string_view name_of(Operation operation);

class Mix {
  public:
    // "get=90,put=10": operations and their weights. InvalidArgument names the mistake.
    static base::Result<Mix> parse(std::string_view text);
    Mix() = default;
    explicit Mix(std::vector<std::pair<Operation, std::uint32_t>> weights);

    Operation choose(base::Random& random) const;
    bool has(Operation operation) const;
    bool is_only(Operation operation) const { return weights_.size() == 1 && has(operation); }
    std::string to_string() const;

  private:
    std::vector<std::pair<Operation, std::uint32_t>> weights_;
    std::uint64_t total_ = 0;
};

enum class Distribution : std::uint8_t {
    kUniform,
    kZipf,    // with YCSB's exponent of 0.99
    kLatest,  // the same, counted back from the last key that was inserted
};
std::string_view name_of(Distribution distribution);

// From 0 to below `count`, where 0 is the most frequent unless the distribution is uniform.
std::int64_t choose_rank(Distribution distribution, std::int64_t count, base::Random& random);

struct Workload {
    // The names of the presets. "api" stands for all that begin with "api-".
    static std::vector<std::string> names();
    // The presets of that name, in the order in which they are measured.
    static std::vector<Workload> named(std::string_view name);

    // Whether its operations need keys that exist.
    bool needs_keys() const;
    bool starts_pods() const { return mix.has(Operation::kRollout); }

    std::string name;
    Mix mix;
    bool is_kubernetes = false;
    Distribution distribution = Distribution::kUniform;
    // Of keys, queues or locks. With 0, it gets whatever was put before.
    std::int64_t keys = 10'000;
    int value_bytes = 256;
    // Keys in each insert, or pods in each rollout.
    int batch = 1;
    // Of keys or pods in all, which makes the last batch smaller. 0: no limit.
    std::int64_t operations = 0;
    // Each of them receives every write.
    int watchers = 0;
    // The rate and the latencies are those of the watchers' events.
    bool counts_events = false;
    bool has_warmup = true;
    int connections = 12;
    bool is_serializable = false;
};

// The keys or pods of the operation with this number.
std::int64_t batch_of(const Workload& workload, std::int64_t number);

}  // namespace tools::bench
