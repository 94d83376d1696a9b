#pragma once
// SnapshotOrigin: the cluster of which a snapshot was taken. It is one value in the bucket `meta`,
// which etcd ignores: the cluster ID in hex, and then each member's client URL, one per line.

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "kvstore/replica/replica.h"

namespace kvstore {

struct SnapshotOrigin {
    std::uint64_t cluster = 0;  // 0: unknown, as for etcd and for earlier releases
    std::vector<std::string> client_urls;

    // Of a snapshot of this replica's data. Store loop.
    static SnapshotOrigin of(const Replica& replica) {
        SnapshotOrigin out{replica.cluster_id(), {}};
        for (const Member& member : replica.members())
            out.client_urls.insert(out.client_urls.end(), member.client_urls.begin(),
                                   member.client_urls.end());
        return out;
    }

    // Reads only the head of the file, and so does not check its checksum. DataLoss if it is no
    // snapshot. Blocking; any thread.
    static base::Result<SnapshotOrigin> read(const std::string& path);

    std::string encode() const;
};

}  // namespace kvstore
