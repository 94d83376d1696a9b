#pragma once
// An inquiry asks the members at some peer URLs which cluster they belong to. It needs no cluster
// ID, no quorum and no client port. Blocking; any thread.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"
#include "net/tls.h"
#include "raft/transport/tcp_peers.h"

namespace raft {

struct Inquiry {
    // What the caller would be in a cluster of its own. An earlier release logs them.
    std::uint64_t cluster_id = 0;
    NodeId from;
    std::vector<std::string> urls;
    std::optional<net::ClientTls> tls;  // for the https URLs
    base::Millis timeout{0};            // of the whole inquiry
};

struct ClusterReport {
    std::uint64_t cluster_id = 0;
    CommittedMembership membership;
};

// Returns a report from each member that has responded in time. Earlier releases do not respond.
// It fails only if `tls` cannot be loaded.
base::Result<std::vector<ClusterReport>> inquire(const Inquiry& inquiry);

}  // namespace raft
