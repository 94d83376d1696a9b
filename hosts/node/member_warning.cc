#include "hosts/node/member_warning.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "client/diagnostics/status_json.h"
#include "hosts/system/http_call.h"
#include "kvstore/drained.h"

namespace tools {

namespace {

// The value of each series of `metric`, by the value of its `label`.
std::map<std::string, std::int64_t> series_by_label(std::string_view metrics,
                                                    const std::string& metric,
                                                    const std::string& label = "") {
    std::map<std::string, std::int64_t> out;
    const std::string start = "\n" + metric + (label.empty() ? " " : "{");
    for (std::size_t at = 0; (at = metrics.find(start, at)) != metrics.npos;) {
        ++at;
        const std::string line(metrics.substr(at, metrics.find('\n', at) - at));
        const std::size_t key = line.find(label + "=\"");
        const std::string rest = key == line.npos ? "" : line.substr(key + label.size() + 2);
        out[rest.substr(0, rest.find('"'))] = std::strtoll(&line[line.rfind(' ') + 1], nullptr, 10);
    }
    return out;
}

}  // namespace

base::ProcessStatus status_from_metrics(std::string_view metrics) {
    base::ProcessStatus out{.has_all_conditions = false};
    for (const auto& [version, one] : series_by_label(metrics, "coxswain_build_info", "version"))
        out.release = version;
    if (const auto parts = series_by_label(metrics, "coxswain_raft_repairing", "part");
        parts.contains("log") && parts.contains("database"))
        out.member = {parts.at("log") != 0, parts.at("database") != 0};
    for (const auto& [key, n] : series_by_label(metrics, "coxswain_keyring_serial", "public_key"))
        out.keyring = {n, key};
    for (const auto& [none, n] : series_by_label(metrics, "coxswain_secrets_encryption_keys"))
        out.secret_keys = n;
    if (series_by_label(metrics, "coxswain_memory_stored_pressure")[""] != 0)
        out.conditions.push_back(base::Condition::of(base::ConditionType::kMemory));
    for (const auto& [flag, is_in_effect] :
         series_by_label(metrics, "coxswain_config_last_reload_successful", "flag"))
        if (is_in_effect == 0)
            out.conditions.push_back(base::Condition::of(base::ConditionType::kReload, flag));
    return out;
}

base::Result<base::ProcessStatus> fetch_process_status(const std::string& client_url,
                                                       const std::optional<net::ClientTls>& tls,
                                                       base::Millis timeout) {
    TRY(auto page, http_call(client_url + std::string(api::kProcessStatusPath), tls, timeout));
    if (page.status == 200) return api::parse_status_json(page.text());
    if (page.status == 404) {
        TRY(page, http_call(client_url + "/metrics", tls, timeout));
    }
    if (page.status != 200) return base::unavailable(fmt::format("HTTP status {}", page.status));
    return status_from_metrics(page.text());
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
