#include "hosts/doctor/local_facts.h"

#include <future>

#include "hosts/doctor/reachability.h"
#include "hosts/node/config_check.h"
#include "hosts/node/last_exit.h"
#include "hosts/system/firewall_rules.h"
#include "hosts/system/own_address.h"
#include "hosts/system/process_probes.h"

namespace tools {

namespace {

net::Endpoint endpoint_at(const std::string& url) {
    return net::Endpoint::parse(url).value_or(net::Endpoint());
}

std::string find_port_conflict(const MasterHost& host) {
    for (const std::string& url : {host.client_url(), host.peer_url(), host.api_url()}) {
        const net::Endpoint own = endpoint_at(url);
        if ((url == host.api_url() && !host.serves_api()) || !may_be_own(own.host) ||
            can_listen(listen_address(own.host), own.port))
            continue;
        std::vector<std::string> names;
        for (const PortHolder& holder : holders_of_port(own.port, own.host))
            names.push_back(holder.text());
        if (!names.empty())
            return fmt::format("its port {} is used by {}", own.port, fmt::join(names, ", "));
    }
    return "";
}

bool has_network_fault(const Facts& facts) {
    const auto holders = std::ranges::count_if(
        facts.members, [](const MemberFacts& m) { return m.report && m.report->holds_vip; });
    return (!facts.vip.empty() && holders != 1) ||
           std::ranges::any_of(facts.members, [](const MemberFacts& m) {
               return m.process.failed() ||
                      (m.links && std::ranges::any_of(*m.links, [](const auto& link) {
                           return !is_reachable(link.second);
                       }));
           });
}

// A proxy, as in some clouds, responds for every address, also for those of this host.
void drop_proxies(const std::string& vip, Groups* claims) {
    std::map<std::string, int> addresses;  // by MAC
    for (const auto& [ip, macs] : *claims)
        for (const std::string& mac : macs)
            addresses[mac] += int(ip != vip);
    for (auto& [ip, macs] : *claims)
        std::erase_if(macs, [&](const std::string& mac) { return addresses[mac] > 1; });
}

}  // namespace

OwnServer inspect_own_server(const MasterHost& host, bool is_quick) {
    OwnServer out{.name = host.name(), .runs = host.runs(), .disk = disk_report(host.data_dir())};
    const auto holders = holders_of_port(endpoint_at(host.client_url()).port, host.address());
    if (out.runs)
        for (const PortHolder& holder : holders)
            if (out.trouble.empty()) out.trouble = process_trouble(holder.pid);
    // systemd calls a server active while it waits to start it again.
    if (out.runs && !holders.empty() && saved_fatal_error(host.files().directory()).empty())
        return out;
    out.fatal_error = last_fatal_error(host);
    if (out.runs) return out;
    out.port_conflict = find_port_conflict(host);
    if (!is_quick)
        if (const auto valid = inspect_config(host.config_file(), ""); !valid)
            out.config_error = valid.error().message;
    return out;
}

void inspect_own_network(Facts* facts) {
    if (!has_network_fault(*facts)) return;
    const std::string vip = endpoint_at(facts->vip).host;
    std::map<std::string, std::future<std::vector<std::string>>> probes;
    probes[vip] = std::async(std::launch::async, claimants_of, vip);
    for (const MemberFacts& m : facts->members)
        if (const std::string ip = endpoint_at(m.peer).host; !probes.contains(ip))
            probes[ip] = std::async(std::launch::async, claimants_of, ip);
    facts->firewall = dropping_rules();
    for (auto& [ip, probe] : probes)
        facts->claims[ip] = probe.get();
    drop_proxies(vip, &facts->claims);
    for (auto& [ip, macs] : facts->claims)
        if (!macs.empty() && may_be_own(ip)) macs.emplace_back("this host");
    // The check of the VIP's holders reports those that are members.
    if (std::ranges::count_if(facts->members,
                              [](auto& m) { return m.report && m.report->holds_vip; }) > 1)
        facts->claims.erase(vip);
}

}  // namespace tools
