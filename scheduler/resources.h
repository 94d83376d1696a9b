#pragma once
// What pods ask for and nodes have. Pure.

#include <compare>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "api/proto/core_v1_pod.pb.h"
#include "api/v1.h"

namespace scheduler {

using Amounts = google::protobuf::Map<std::string, api::resource::Quantity>;

// Each quantity is clamped to 0 … 2^63-1, so no sum over containers or pods overflows.
using Amount = __int128;

// A resource's name, classified once so that Resources::of() compares no strings for the common
// ones.
struct ResourceName {
    enum class Kind { kCpu, kMemory, kEphemeralStorage, kOther };
    explicit ResourceName(std::string name);

    std::string text;
    Kind kind = Kind::kOther;
};

struct Resources {
    Amount milli_cpu = 0;
    Amount memory = 0;                     // bytes
    Amount ephemeral_storage = 0;          // bytes
    std::map<std::string, Amount> others;  // no entry is 0

    static Resources from(const Amounts& amounts);
    // By the resource's name; of CPU in thousandths.
    Amount of(const ResourceName& name) const {
        if (name.kind == ResourceName::Kind::kCpu) return milli_cpu;
        if (name.kind == ResourceName::Kind::kMemory) return memory;
        return name.kind == ResourceName::Kind::kOther ? other(name.text) : ephemeral_storage;
    }
    // Of a resource that has no member of its own.
    Amount other(const std::string& name) const;
    void add(const Resources& more, int sign = 1);
    bool operator==(const Resources&) const = default;
};

// What the pod asks for: what it says of itself as a whole, or the sum of its containers and
// sidecars, or the greatest that an init container needs; and its overhead. A bound pod that is
// being resized counts with what the kubelet has allocated, if that is more.
Resources requests_of(const api::core::Pod& pod);
// The same where containers that ask for nothing count as 100m and 200 MB: for scores.
Resources scored_requests_of(const api::core::Pod& pod);

// Extended resources and huge pages count in a node's score only for pods that request them.
bool counts_in_score(const ResourceName& name, const Resources& requests);

struct HostPort {
    std::string ip;  // "0.0.0.0" is any
    std::string protocol;
    int port = 0;
    auto operator<=>(const HostPort&) const = default;
};
std::vector<HostPort> host_ports_of(const api::core::Pod& pod);
// Whether both cannot be on one node.
bool conflict(const HostPort& a, const HostPort& b);

// The host ports of one pod. Comparing two sets costs O(smaller * log larger).
class HostPorts {
  public:
    HostPorts() = default;
    explicit HostPorts(const api::core::Pod& pod);

    bool empty() const { return ips_.empty(); }
    bool conflicts_with(const HostPorts& other) const;
    bool operator==(const HostPorts&) const = default;
    std::size_t hash() const;

  private:
    // By port and protocol.
    std::map<std::pair<int, std::string>, std::set<std::string>> ips_;
};

}  // namespace scheduler
