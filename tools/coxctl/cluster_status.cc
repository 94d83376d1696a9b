#include "tools/coxctl/cluster_status.h"

#include <fmt/format.h>

#include <boost/json.hpp>
#include <cstdio>
#include <map>

#include "base/counted.h"
#include "hosts/node/host_store.h"
#include "hosts/system/shell.h"
#include "hosts/system/table.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {
namespace {

struct ClusterReport {
    boost::json::object json;
    std::size_t responding = 0;              // members
    const ClusterMember* healthy = nullptr;  // the first such member
};

// `holders` has the name of each Lease's holder, which is empty if it is unknown or there is none.
boost::json::array processes_json(const Cluster& cluster,
                                  const std::map<std::string, std::string>& holders) {
    boost::json::array out;
    for (const ClusterProcess& process : cluster.processes()) {
        const int pid = cluster.daemon(process.name).pid();
        const char* state = "stopped";
        if (pid != 0 && process.lease.empty())
            state = cluster.is_api_ready(cluster.member_of(process)) ? "ready" : "unready";
        else if (pid != 0 && holders.at(process.lease).empty())
            state = "waiting";
        else if (pid != 0)
            state = holders.at(process.lease) == process.name ? "leader" : "standby";
        out.push_back(boost::json::object{
            {"name", process.name}, {"role", process.role}, {"pid", pid}, {"state", state}});
    }
    return out;
}

ClusterReport report_on(const Cluster& cluster) {
    ClusterReport report;
    boost::json::array members;
    for (const ClusterMember& member : cluster.members()) {
        const MemberStatus status = cluster.status(member);
        if (status.responds) ++report.responding;
        if (status.healthy && report.healthy == nullptr) report.healthy = &member;
        members.push_back(boost::json::object{{"id", fmt::format("{:x}", status.id)},
                                              {"name", member.name},
                                              {"pid", status.pid},
                                              {"leader", status.leader},
                                              {"healthy", status.healthy},
                                              {"client", cluster.member_url(member, "client")},
                                              {"peer", cluster.member_url(member, "peer")},
                                              {"api", cluster.member_url(member, "api")},
                                              {"revision", status.revision},
                                              {"applied_index", status.applied_index}});
    }
    boost::json::object& out = report.json;
    out["members"] = std::move(members);
    out["haproxy"] = nullptr;
    if (cluster.has_haproxy())
        out["haproxy"] = boost::json::object{{"pid", cluster.daemon("haproxy").pid()},
                                             {"api", cluster.api_url()}};
    std::map<std::string, std::string> holders;
    for (const auto& [key, lease] : {std::pair("controllers_leader", "kube-controller-manager"),
                                     {"scheduler_leader", "kube-scheduler"}}) {
        // A member that hangs would cost another timeout.
        holders[lease] =
            report.healthy == nullptr ? "" : cluster.lease_holder(*report.healthy, lease);
        out[key] = holders[lease];
    }
    out["processes"] = processes_json(cluster, holders);
    out["ca"] = cluster.insecure() ? "" : cluster.pki("ca.crt");
    out["cert"] = cluster.insecure() ? "" : cluster.pki("admin.crt");
    out["key"] = cluster.insecure() ? "" : cluster.pki("admin.key");
    out["server"] = cluster.api_url();
    out["kubeconfig"] = cluster.kubeconfig_path();
    return report;
}

void print_status_table(const Cluster& cluster, const boost::json::value& status) {
    Table members({"NAME", "ID", "PID", "HEALTHY", "LEADER", "REVISION", "API"});
    for (const auto& member : status.at("members").as_array())
        members.add(string_at(member, "/name"), string_at(member, "/id"),
                    member.at("pid").as_int64(), member.at("healthy").as_bool() ? "yes" : "no",
                    member.at("leader").as_bool() ? "yes" : "no", member.at("revision").as_int64(),
                    string_at(member, "/api"));
    members.print();
    if (const auto& processes = status.at("processes").as_array(); !processes.empty()) {
        Table table({"PROCESS", "PID", "STATE"});
        for (const auto& process : processes)
            table.add(string_at(process, "/name"), process.at("pid").as_int64(),
                      string_at(process, "/state"));
        fmt::print("\n{}\n", table.text());
    }
    if (cluster.has_haproxy())
        fmt::print("haproxy  {} (pid {})\n", cluster.api_url(), cluster.daemon("haproxy").pid());
    fmt::print("controllers run on: {}\nscheduler runs on: {}\nkubeconfig: {}\n",
               string_at(status, "/controllers_leader"), string_at(status, "/scheduler_leader"),
               cluster.kubeconfig_path());
}

// An election that is in progress is no loss of quorum.
bool has_quorum(const Cluster& cluster, const ClusterReport& report) {
    if (2 * report.responding > cluster.members().size()) return true;
    if (report.healthy == nullptr) return false;
    // Either the membership has changed, or this member has not noticed the loss yet.
    return current_members(cluster.store(*report.healthy).within(base::Millis(1000))).has_value();
}

// A member that is not separate has its API server for as long as it runs.
base::Status check_api_servers(const Cluster& cluster) {
    const auto processes = cluster.processes();
    const auto serves = [&](const ClusterProcess& process) {
        return process.lease.empty() && cluster.daemon(process.name).pid() != 0;
    };
    if (processes.empty() || std::ranges::any_of(processes, serves)) return {};
    return base::unavailable(
        "no API server is running. To start them, run coxctl cluster up --cluster " +
        shell_word(cluster.directory()));
}

}  // namespace

boost::json::object cluster_status_json(const Cluster& cluster) {
    return report_on(cluster).json;
}

base::Status print_cluster_status(const Cluster& cluster, bool as_json) {
    const ClusterReport report = report_on(cluster);
    if (as_json)
        fmt::print("{}\n", boost::json::serialize(report.json));
    else
        print_status_table(cluster, report.json);
    (void)std::fflush(stdout);
    if (has_quorum(cluster, report)) return check_api_servers(cluster);
    return base::unavailable(fmt::format(
        "the cluster has no quorum: {} of its {} {}. To start the others, run coxctl cluster up "
        "--cluster {}",
        report.responding, base::counted(cluster.members().size(), "member"),
        report.responding == 1 ? "responds" : "respond", shell_word(cluster.directory())));
}

}  // namespace tools
