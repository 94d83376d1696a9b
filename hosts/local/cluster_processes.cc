// The processes that a local cluster has with --separate, beside its datastore members. Each reads
// the settings that apply to it from a member's config.yaml, which has the keys of `coxswain
// server` in either kind of cluster.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>

#include "api/codec/quote.h"
#include "base/candidate.h"
#include "base/file.h"
#include "hosts/local/cluster.h"
#include "hosts/node/config_check.h"
#include "hosts/supervisor/role_channel.h"
#include "hosts/system/retry.h"
#include "net/pki.h"

namespace tools {
namespace {

// A leader and a standby.
constexpr std::size_t kCandidatesPerRole = 2;
constexpr std::array kElectedRoles{kControllersRole, kSchedulerRole};

}  // namespace

std::vector<ClusterProcess> Cluster::processes() const {
    std::vector<ClusterProcess> out;
    const auto add = [&](const char* role, const char* lease, std::size_t count) {
        for (std::size_t i = 0; options_.separate && i < count; ++i)
            out.push_back({.name = fmt::format("{}-{}", role, i + 1),
                           .role = role,
                           .lease = lease,
                           .index = i});
    };
    add("apiserver", "", members_.size());
    for (const ElectedRole& role : kElectedRoles)
        add(role.name, role.component, kCandidatesPerRole);
    return out;
}

const ClusterMember& Cluster::member_of(const ClusterProcess& process) const {
    return members_[process.index % members_.size()];
}

base::Status Cluster::make_process_certificates() const {
    TRY(const net::KeyPair ca, net::read_key_pair(pki("users-ca")));
    for (const ClusterProcess& process : processes()) {
        if (process.lease.empty()) continue;
        const auto spec = hosts::client_spec("system:" + process.lease, std::chrono::years(10));
        TRY_VOID(issue(ca, spec, process.name));
    }
    return {};
}

base::Status Cluster::make_process_configurations() const {
    if (!options_.separate) return {};
    std::vector<std::string> stores;
    for (const ClusterMember& member : members_) {
        TRY_VOID(base::write_file_atomic(path(member.name, "store.yaml"),
                                         "server-config: config.yaml\n"));
        stores.push_back(member_url(member, "client"));
    }
    for (const ClusterProcess& process : processes()) {
        const ClusterMember& member = member_of(process);
        std::string rest =
            fmt::format("name: {}\nserver-config: ../{}/config.yaml\n", process.name, member.name);
        if (process.lease.empty()) {
            TRY_VOID(write_config(process.name, fmt::format("store: {}\n", fmt::join(stores, ",")),
                                  rest));
            // Each API server prefers its own member.
            std::ranges::rotate(stores, stores.begin() + 1);
            continue;
        }
        if (process.index >= members_.size())
            rest += fmt::format("bind-address: {}\n", component_address(process.index));
        if (!options_.insecure) {
            rest += fmt::format("client-cert-file: {}\nclient-key-file: {}\n",
                                api::json_quote(pki(process.name + ".crt")),
                                api::json_quote(pki(process.name + ".key")));
            if (process.role == kControllersRole.name)
                rest += "use-service-account-credentials: true\n";
        }
        const std::string server = options_.haproxy ? api_url() : member_url(member, "api");
        TRY_VOID(write_config(process.name, "server: " + server + "\n", rest));
    }
    return {};
}

base::Status Cluster::start_process(const ClusterProcess& process) {
    if (daemon(process.name).pid() != 0) return {};
    const std::string file = path(process.name, "config.yaml");
    std::vector<std::string> command{server_program(), process.role, "--config", file};
    if (process.lease.empty()) {
        TRY(const std::string own, base::read_file(file));
        TRY(const std::string shared,
            base::read_file(path(member_of(process).name, "config.yaml")));
        TRY_VOID(add_kubelet_client(own + "\n" + shared, &command));
    }
    return launch(process.name, std::move(command));
}

void Cluster::release_abandoned_lease(const ClusterProcess& stopped) const {
    const auto lease = api().call("GET", kSystemLeases + stopped.lease).value_or(nullptr);
    if (base::candidate_name(string_at(lease, "/spec/holderIdentity")) != stopped.name) return;
    const std::string version = string_at(lease, "/metadata/resourceVersion");
    // The standby may take over meanwhile. After any other failure, the Lease expires.
    const boost::json::object patch{{"metadata", boost::json::object{{"resourceVersion", version}}},
                                    {"spec", boost::json::object{{"holderIdentity", ""}}}};
    (void)api().call("PATCH", kSystemLeases + stopped.lease, patch);
}

base::Status Cluster::start_candidates(base::Millis timeout) {
    std::vector<ClusterProcess> candidates = processes();
    std::erase_if(candidates, [](const ClusterProcess& one) { return one.lease.empty(); });
    for (const ClusterProcess& one : candidates)
        if (daemon(one.name).pid() == 0) release_abandoned_lease(one);
    for (const ClusterProcess& one : candidates)
        TRY_VOID(start_process(one));
    for (const ClusterProcess& one : candidates) {
        const Daemon process = daemon(one.name);
        const bool is_settled = retry_for(timeout, [&] {
            return process.pid() == 0 || !lease_holder(members_.front(), one.lease).empty();
        });
        if (process.pid() == 0) return exit_error(one.name);
        if (!is_settled)
            return base::unavailable(
                fmt::format("no process holds the Lease {}{}", one.lease, log_excerpt(one.name)));
    }
    return {};
}

}  // namespace tools
