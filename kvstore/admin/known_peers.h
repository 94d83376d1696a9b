#pragma once
// KnownPeers: what a host remembers of its cluster outside the data directory, so that it finds the
// other members after it has lost that directory. The file has the cluster ID in hex on its first
// line, and then one client URL per line. Blocking.

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

// Its name in the host directory.
inline constexpr const char* kKnownPeersFile = "peers";

struct KnownPeers {
    std::uint64_t cluster = 0;
    std::vector<std::string> client_urls;  // of the other voters
    friend bool operator==(const KnownPeers&, const KnownPeers&) = default;
};

// NotFound if there is no such file, and DataLoss if it is malformed.
base::Result<KnownPeers> read_known_peers(const std::string& path);
base::Status write_known_peers(const std::string& path, const KnownPeers& peers);

}  // namespace tools
