#include "hosts/worker/evidence.h"

#include <fmt/chrono.h>
#include <sys/statvfs.h>

#include "base/file.h"
#include "hosts/node/last_exit.h"
#include "hosts/system/firewall_rules.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/process_probes.h"
#include "hosts/worker/runtime.h"
#include "net/call_failure.h"

namespace tools {

namespace {

constexpr const char* kJoinAgain = "run there what coxctl token create --worker prints.";

long number_in(const std::string& file) {
    return std::strtol(base::read_file(file).value_or("").c_str(), nullptr, 10);
}

// For a server that accepts connections.
std::string explain_api_response(const base::Error& error) {
    const std::string text = as_clause(error.message);
    if (error.code == base::Code::kUnauthenticated)
        return fmt::format("{}. For a new certificate, {}", text, kJoinAgain);
    if (!net::call_failure(error).rejected_certificate)
        return text + ". Run coxctl doctor on a control-plane node.";
    return fmt::format(
        "{}, and this host's clock reads {:%FT%RZ}. If that is wrong, run timedatectl set-ntp "
        "true. "
        "Otherwise, {}",
        text, fmt::gmtime(std::time(nullptr)), kJoinAgain);
}

}  // namespace

std::string with_logged_error(std::string problem) {
    for (const std::string name : kProgramNames) {
        const std::string log = worker_file(name + "/log");
        const std::size_t end = problem.find(". Read " + log);
        const std::string error = end == problem.npos ? "" : recent_error_in(log);
        if (!error.empty()) problem.insert(end, fmt::format("; {} has logged: {}", name, error));
    }
    return problem;
}

base::Error explain_api_error(const base::Error& error, const std::vector<std::string>& servers) {
    const auto states = probe_ports(servers, base::Millis(1500), servers);
    std::vector<std::string> parts, ports;
    for (const auto& [address, state] : states) {
        parts.push_back(state == kPortOpen ? address : fmt::format("{} ({})", address, state));
        ports.push_back(address.substr(address.rfind(':') + 1));
    }
    const auto any = [&](std::string_view wanted) {
        return std::ranges::any_of(states, [&](auto& s) { return s.second.starts_with(wanted); });
    };
    const std::string problem =
        fmt::format("The worker cannot use the API servers {}", fmt::join(parts, ", "));
    if (any(kPortOpen) || any(kPortLossy))
        return {error.code, problem + ": " + explain_api_response(error)};
    if (any(kPortSmallOnly))
        return base::unavailable(problem + ". Make that path carry them, or lower the host's MTU.");
    if (any(kPortUnresolved))
        return base::unavailable(problem + ". Correct /etc/hosts or DNS there.");
    const std::string rules = rules_about(dropping_rules(), ports);
    return base::unavailable(fmt::format(
        "{}{}. Run coxctl doctor on a control-plane node. If those have other addresses now, {}",
        problem, rules.empty() ? "" : "; these rules of its firewall drop packets: " + rules,
        kJoinAgain));
}

base::Error explain_loss(const HostFacts& host, const LostPackets& lost) {
    if (number_in("/proc/sys/net/ipv4/ip_forward") == 0)
        return base::unavailable(lost.problem +
                                 ": net.ipv4.ip_forward is 0. The worker sets it again. Remove "
                                 "what has turned it off.");
    const auto route = run_tool({host.program("ip"), "route", "get", lost.ip}, 5);
    const std::string problem = fmt::format(
        "{}; the host's route is: {}", lost.problem,
        as_clause(route ? route->substr(0, route->find(" uid ")) : route.error().message));
    const std::string rules = rules_about(dropping_rules(host.program("nft")), lost.words);
    if (rules.empty())
        return base::unavailable(
            problem + ". Repair that path; tcpdump -ni any shows where the packets end.");
    return base::unavailable(
        fmt::format("{}; these rules of its firewall drop packets: {}. Allow {}, if one applies.",
                    problem, rules, lost.traffic));
}

base::Status check_runtime(const WorkerConfig& config) {
    base::Status probed = probe_runtime(config.runtime());
    if (probed || !config.runtime_socket.empty()) return probed;
    const std::string log = worker_file("containerd/log");
    std::string problem = as_clause(probed.error().message);
    // containerd keeps running without the plugins that fail, and only warns.
    if (probed.error().code == base::Code::kUnimplemented)
        if (const auto line = last_line_with(read_tail(log), "failed to load plugin");
            !line.empty())
            problem += "; containerd has logged: " + line;
    return base::Error(probed.error().code,
                       fmt::format("Pods cannot start on {}. Read {}.", problem, log));
}

base::Status check_programs(const WorkerView& view) {
    const HostVerdict verdict = judge_host(view.config, view.cluster, view.host, {});
    if (!verdict.errors.empty()) return base::not_found(verdict.errors.front());
    if (!view.config.runtime_socket.empty()) return {};
    const auto runc = run_tool({view.host.program("runc"), "--version"}, 10);
    if (runc) return {};
    return base::unavailable(fmt::format("No container can start: {}. Install {} again.",
                                         as_clause(runc.error().message),
                                         view.host.program("runc")));
}

base::Status check_host_limits() {
    constexpr unsigned kMinFreeInodes = 20;
    for (const char* path : {kWorkerState, kKubeletRoot, kWorkerRun, "/var/log"}) {
        struct statvfs info {};
        if (::statvfs(path, &info) != 0) continue;
        if ((info.f_flag & ST_RDONLY) != 0)
            return base::unavailable(
                fmt::format("The file system of {} is read-only. Look for disk errors with dmesg, "
                            "and remount it.",
                            path));
        if (info.f_files > 0 && info.f_favail < kMinFreeInodes)
            return base::unavailable(fmt::format(
                "The file system of {} has no free inodes. Delete files; du --inodes finds them.",
                path));
        if (info.f_blocks > 0 && info.f_bfree == 0)
            return base::unavailable(
                fmt::format("The file system of {} is full. Free some space there.", path));
    }
    const long most = number_in("/proc/sys/net/netfilter/nf_conntrack_max");
    if (most == 0 || number_in("/proc/sys/net/netfilter/nf_conntrack_count") < most - most / 50)
        return {};
    return base::unavailable(fmt::format(
        "The conntrack table is full with {} entries, so the kernel drops new connections. Raise "
        "net.netfilter.nf_conntrack_max.",
        most));
}

base::Status check_own_server(const WorkerConfig& config) {
    const std::string error = saved_fatal_error(config.host_directory);
    if (error.empty()) return {};
    return base::unavailable(
        fmt::format("The control plane has exited: {}. Run coxctl doctor there.",
                    as_clause(with_port_holders(error))));
}

}  // namespace tools
