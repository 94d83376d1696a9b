#include "hosts/operations/standby.h"

#include <algorithm>
#include <thread>

#include "base/counted.h"
#include "hosts/node/host_store.h"
#include "hosts/system/progress.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace {

constexpr base::Millis kPause{100};

base::Result<std::int64_t> revision_at(const Target& store) {
    TRY(const auto status, store.call(pb::StatusRequest()));
    return status.header().revision();
}

// Of the masters that answer, the newest.
std::optional<std::int64_t> revision_of_cluster(const Membership& list, const MasterHost& host) {
    std::optional<std::int64_t> out;
    for (const ClusterNode& node : list.nodes) {
        if (node.name == host.name() || node.client_url.empty()) continue;
        const auto other = host_target(host, {node.client_url});
        const auto revision = other ? revision_at(*other) : other.error();
        if (revision) out = std::max(out.value_or(0), *revision);
    }
    return out;
}

}  // namespace

base::Result<Lag> measure_lag(const MasterHost& host, base::Millis patience) {
    TRY(const Target own, host_target(host, {host.client_url()}));
    Lag out;
    TRY(const auto status, own.call(pb::StatusRequest()));
    out.revision = status.header().revision();
    TRY(const Target masters, host_target(host));
    const auto list = current_members(masters);
    out.is_orphaned = list && list->cluster_id != status.header().cluster_id();
    if (!list || out.is_orphaned) return out;
    const auto cluster = revision_of_cluster(*list, host);
    if (!cluster) return out;
    out.ahead = std::max<std::int64_t>(0, *cluster - out.revision);
    const auto began = std::chrono::steady_clock::now();
    const auto passed = [began] {
        return std::chrono::duration_cast<base::Millis>(std::chrono::steady_clock::now() - began);
    };
    while (passed() < patience) {
        TRY(const std::int64_t now, revision_at(own));
        if (now >= *cluster) {
            out.delay = passed();
            return out;
        }
        std::this_thread::sleep_for(kPause);
    }
    return out;
}

base::Status wait_until_it_follows(const MasterHost& host, base::Millis patience) {
    const auto until = std::chrono::steady_clock::now() + patience;
    TRY_VOID(host.wait_ready(patience));
    const auto left = [until] {
        return std::chrono::duration_cast<base::Millis>(until - std::chrono::steady_clock::now());
    };
    for (;; std::this_thread::sleep_for(kPause)) {
        // Right after its start it knows of nobody.
        TRY(const Lag lag, measure_lag(host, std::max(left(), base::Millis(0))));
        if (lag.delay) return {};
        if (left() > base::Millis(0)) continue;
        say("the standby is {} behind; run coxctl standby status to follow its progress",
            base::counted(lag.ahead.value_or(0), "revision"));
        return {};
    }
}

}  // namespace tools
