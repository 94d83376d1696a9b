#include "kvstore/backup/snapshot_origin.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <sstream>

#include "kvstore/backup/bolt_file.h"
#include "kvstore/backup/etcd_buckets.h"

namespace kvstore {

base::Result<SnapshotOrigin> SnapshotOrigin::read(const std::string& path) {
    TRY(const auto file, BoltFile::open(path, BoltFile::Checksum::kSkip));
    SnapshotOrigin out;
    TRY_VOID(file->for_each(etcd::kMeta, [&](std::string_view key, std::string_view value) {
        if (key != etcd::kOrigin) return base::Status();
        std::istringstream lines{std::string(value)};
        lines >> std::hex >> out.cluster;
        for (std::string url; lines >> url;)
            out.client_urls.push_back(url);
        return base::Status();
    }));
    return out;
}

std::string SnapshotOrigin::encode() const {
    return fmt::format("{:x}\n{}", cluster, fmt::join(client_urls, "\n"));
}

}  // namespace kvstore
