// `coxctl standby`: a spare host that follows the cluster, and takes its place when it is gone.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>

#include "base/counted.h"
#include "hosts/operations/join_host.h"
#include "hosts/operations/standby.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"
#include "hosts/node/lineage.h"

namespace tools {

namespace {

constexpr base::Millis kPatience{10'000};

JoinOptions flags;

base::Status follow() {
    if (flags.api.empty())
        return base::invalid_argument(
            "no cluster address given. Run coxctl token create --standby on a control-plane node "
            "to get the full command, or coxctl standby status to check an existing standby");
    flags.role = NodeRole::kStandby;
    TRY(const auto host, join_host(flags));
    if (host) fmt::print("{} is replicating the cluster as a standby\n", host->name());
    return {};
}

base::Status status(const MasterHost& host) {
    if (!host.is_standby()) return failed_precondition("this host is not a standby");
    TRY(const Lag lag, replaced_by(host.data_dir()) ? Lag{.is_orphaned = true}
                                                    : measure_lag(host, kPatience));
    if (lag.is_orphaned)
        return failed_precondition(
            "the cluster was recovered or restored, and this standby still "
            "replicates the old one. Do not promote it: run coxctl leave --force "
            "here, then the command that coxctl token create --standby prints");
    const base::Status outcome =
        lag.ahead ? base::Status() : base::unavailable("the cluster is unreachable");
    if (as_json()) {
        json::object out{{"revision", lag.revision}, {"cluster_answers", lag.ahead.has_value()}};
        if (lag.ahead) out["revisions_behind"] = *lag.ahead;
        if (lag.delay) out["milliseconds_behind"] = lag.delay->count();
        return print_json(out), outcome;
    }
    if (!lag.ahead)
        fmt::print("no control-plane node responds; this standby has all data up to revision {}\n",
                   lag.revision);
    else if (!lag.delay)
        fmt::print("{} behind, more than {} s; at revision {}\n",
                   base::counted(*lag.ahead, "revision"), kPatience.count() / 1000, lag.revision);
    else
        fmt::print("{} behind, {:.1f} s; at revision {}\n", base::counted(*lag.ahead, "revision"),
                   static_cast<double>(lag.delay->count()) / 1000, lag.revision);
    return outcome;
}

}  // namespace

void add_standby_commands(CLI::App& app) {
    std::string* directory = &flags.host.directory;
    auto* standby =
        host_command(app, "standby",
                     "Add this host to a cluster as a standby, which replicates the datastore as a "
                     "non-voting learner. coxctl token create --standby prints the full command.",
                     follow, directory);
    add_join_options(standby, &flags);
    add_host_options(standby, &flags.host);
    add_dry_run_flag(standby, &flags.dry_run);
    node_command(*standby, "status", "Show this standby's replication lag.", status, directory);
    add_promote_command(*standby);
}

}  // namespace tools
