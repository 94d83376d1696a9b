#pragma once
// Expressions by which claims and classes choose devices. Each is compiled once, and asked once of
// a device. Pure; one thread.

#include <boost/unordered/unordered_flat_map.hpp>
#include <memory>
#include <string>

#include "api/proto/resource_v1.pb.h"
#include "base/lru_cache.h"
#include "base/result.h"
#include "api/schema/cel/program.h"

namespace scheduler {

namespace devices = ::k8s::io::api::resource::v1;

class DeviceSelectors {
  public:
    // Returns an error if the expression is invalid, fails on the device or exceeds the cost limit
    // or the current cel::Deadline. Subtracts its cost, in CEL cost units, from `*budget`.
    base::Result<bool> matches(const std::string& expression, const std::string& driver,
                               const devices::Device& device, std::int64_t* budget) const;
    // Devices are told apart by their addresses: all of them may be others now.
    void forget_devices();

  private:
    struct Compiled {
        base::Result<api::cel::Program> program;
        std::uint64_t id;  // never used again
    };
    using CompiledPtr = std::shared_ptr<const Compiled>;
    CompiledPtr find(const std::string& expression, std::int64_t* budget) const;

    mutable base::LruCache<CompiledPtr> compiled_{32 << 20};
    mutable std::uint64_t last_id_ = 0;
    // A lookup for each device of each node has to be cheaper than one in an LruCache.
    mutable boost::unordered_flat_map<std::pair<std::uint64_t, const devices::Device*>,
                                      base::Result<bool>>
        answers_;
    mutable std::size_t answer_bytes_ = 0;
};

}  // namespace scheduler
