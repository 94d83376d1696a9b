#include "hosts/node/member_warning.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "hosts/system/http_call.h"
#include "kvstore/drained.h"

namespace tools {

std::string member_metrics(const Target& member) {
    CHECK(member.endpoints.size() == 1);
    const auto metrics = http_call(fmt::format("{}://{}/metrics", member.tls ? "https" : "http",
                                               member.endpoints[0].to_string()),
                                   member.tls, member.timeout);
    return metrics ? std::string(metrics->text()) : "";
}

std::string member_version(std::string_view metrics) {
    constexpr std::string_view kLabel = "version=\"";
    const std::size_t at = metrics.find(kLabel, metrics.find("\ncoxswain_build_info{"));
    if (at == metrics.npos) return "unknown";
    metrics.remove_prefix(at + kLabel.size());
    return std::string(metrics.substr(0, metrics.find('"')));
}

std::string_view member_repair(std::string_view metrics) {
    if (metrics.find("\ncoxswain_raft_repairing{part=\"log\"} 1\n") != metrics.npos)
        return "has lost Raft log entries, and does not vote until a quorum of the others has "
               "repaired it";
    if (metrics.find("\ncoxswain_raft_repairing{part=\"database\"} 1\n") != metrics.npos)
        return "has lost its database, and waits for a copy from the leader";
    return {};
}

std::string member_warning(std::string_view metrics, const etcdserverpb::StatusResponse& status) {
    std::vector<std::string_view> warnings;
    if (kvstore::is_drained(status)) warnings.emplace_back(kvstore::kDrained);
    if (const auto repair = member_repair(metrics); !repair.empty()) warnings.push_back(repair);
    const std::string diverged =
        fmt::format("memberID:{} alarm:DIVERGED ", status.header().member_id());
    if (std::ranges::count(status.errors(), diverged) > 0)
        warnings.emplace_back(
            "alarm DIVERGED: this member's data has differed from the others'; see its log");
    if (metrics.find("\ncoxswain_memory_stored_pressure 1\n") != metrics.npos)
        warnings.emplace_back(
            "the stored objects approach the memory limit: raise --memory-limit, or delete "
            "objects");
    return fmt::format("{}", fmt::join(warnings, "; "));
}

}  // namespace tools
