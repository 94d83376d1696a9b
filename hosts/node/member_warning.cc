#include "hosts/node/member_warning.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/client/diagnostics/status_json.h"
#include "base/cluster_version.h"
#include "hosts/system/http_call.h"
#include "kvstore/client/drained.h"

namespace tools {

base::Result<base::ProcessStatus> fetch_process_status(const std::string& client_url,
                                                       const std::optional<net::ClientTls>& tls,
                                                       base::Millis timeout) {
    TRY(const auto page,
        http_call(client_url + std::string(api::kProcessStatusPath), tls, timeout));
    if (page.status == 200) return api::parse_status_json(page.text());
    // Releases before version 1 tell no version, so this is how they are refused.
    if (page.status == 404)
        return base::unimplemented(fmt::format("it {}", base::kTooOldForCluster));
    return base::unavailable(fmt::format("HTTP status {}", page.status));
}

base::Result<base::ProcessStatus> fetch_process_status(const Target& member) {
    CHECK(member.endpoints.size() == 1);
    return fetch_process_status(
        (member.tls ? "https://" : "http://") + member.endpoints[0].to_string(), member.tls,
        member.timeout);
}

std::string member_version(const base::ProcessStatus& process) {
    return process.release.empty() ? "unknown" : process.release;
}

std::string_view member_repair(const base::ProcessStatus& process) {
    if (process.member && process.member->lacks_log)
        return "has lost Raft log entries, and does not vote until a quorum of the others has "
               "repaired it";
    if (process.member && process.member->lacks_database)
        return "has lost its database, and waits for a copy from the leader";
    return {};
}

std::string member_warning(const base::ProcessStatus& process,
                           const etcdserverpb::StatusResponse& status) {
    std::vector<std::string_view> warnings;
    if (kvstore::is_drained(status)) warnings.emplace_back(kvstore::kDrained);
    if (const auto repair = member_repair(process); !repair.empty()) warnings.push_back(repair);
    const std::string diverged =
        fmt::format("memberID:{} alarm:DIVERGED ", status.header().member_id());
    if (std::ranges::count(status.errors(), diverged) > 0)
        warnings.emplace_back(
            "alarm DIVERGED: this member's data has differed from the others'; see its log");
    for (const base::Condition& condition : process.conditions)
        if (condition.is(base::ConditionType::kNoFsync))
            warnings.emplace_back(condition.problem);
        else if (condition.is(base::ConditionType::kMemory))
            warnings.emplace_back(
                "the stored objects approach the memory limit: raise --memory-limit, or delete "
                "objects");
    return fmt::format("{}", fmt::join(warnings, "; "));
}

}  // namespace tools
