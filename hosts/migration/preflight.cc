// The checks before an online or offline migration.

#include <boost/json.hpp>
#include <filesystem>
#include <set>

#include "base/counted.h"
#include "hosts/agent/server_probe.h"
#include "hosts/keys/join.h"
#include "hosts/migration/migrating_node.h"
#include "hosts/node/config_check.h"
#include "hosts/node/host_store.h"
#include "hosts/system/progress.h"

namespace tools {

namespace {

base::Status check_no_etcd_users(ImportSource& source) {
    TRY(const Accounts accounts, source.accounts());
    if (accounts.users.empty()) return {};
    return base::invalid_argument("etcd has users; disable its authentication and delete them");
}

base::Status check_etcd_members(const MigratingNode& node) {
    TRY(const auto list, current_members(node.etcd));
    for (const ClusterNode& member : list.nodes)
        if (member.is_learner || member.client_url.empty())
            return base::invalid_argument(
                fmt::format("etcd's member {:x} is still joining; wait or remove it", member.id));
    TRY(const auto leases, read_prefix(*node.session, "/registry/masterleases/"));
    // A node that has just changed over has both kube-apiserver's IP and Coxswain's IP:PORT.
    const std::string port = fmt::format(":{}", node.kubeadm.listens[0].port);
    std::set<std::string> servers;
    for (const auto& [name, kv] : leases) {
        std::string ip = name.ends_with(port) ? name.substr(0, name.rfind(':')) : name;
        std::erase_if(ip, [](char c) { return c == '[' || c == ']'; });
        servers.insert(ip);
    }
    if (std::ssize(servers) <= std::ssize(list.nodes)) return {};
    return base::invalid_argument(
        fmt::format("there are {} API servers for {}; stop those without a member", servers.size(),
                    base::counted(list.nodes.size(), "etcd member")));
}

// As the new server will call them: from the host.
base::Status check_issuers(const KubeadmNode& node) {
    TRY(const Config settings, config_of_lines(node.keyring.settings));
    TRY(const auto probes, issuer_probes(settings));
    for (const ServerProbe& probe : probes)
        if (const auto done = probe_server(probe, settings, base::Millis(5000)); !done)
            return base::unavailable(
                fmt::format("this host cannot reach the OIDC issuer {}, so its users could not log "
                            "in: {}. Coxswain does not use the pod's hostAliases",
                            probe.issuer, done.error().message));
    return {};
}

}  // namespace

base::Status MigratingNode::check_cluster() {
    const auto require = [this](const auto& result) {
        if (!result) kubeadm.blockers.push_back(result.error().message);
        return bool(result);
    };
    if (const auto version = kubeadm.get("/version"); require(version)) {
        boost::system::error_code ignored;
        kubeadm.check_version(json::parse(*version, ignored));
    }
    TRY(const auto status, in_context(session->call(etcdserverpb::StatusRequest()), "etcd"));
    for (const auto& error : status.errors())
        kubeadm.blockers.push_back("etcd is not healthy: " + error);
    require(check_etcd_members(*this));
    require(check_issuers(kubeadm));
    for (const char* name : {"etcd", kStatelessPods[0], kStatelessPods[1], kStatelessPods[2]})
        for (const auto& file : pods.copies_of(name))
            kubeadm.blockers.push_back(fmt::format(
                "{} also defines the pod {}; move it out of that directory", file, name));
    if (const auto host = plan_host(); require(host)) {
        require(check_disk_space(host->state(), status.dbsize()));
        require(check_adopted_config(host_options(), {kubeadm.keyring.settings, own_settings()},
                                     kRunningDatastore));
    }
    const auto source = make_api_source(*session, "/registry/");
    require(check_no_etcd_users(*source));
    TRY_VOID(kubeadm.check_objects(*source));
    kubeadm.check_kubelets();
    return {};
}

base::Status check_migration(const MigrateOptions& options, bool as_json) {
    TRY(MigratingNode node, MigratingNode::open(options));
    if (node.step != MigrationStep::kNone)
        return base::invalid_argument("coxctl migrate has already run on this node");
    TRY_VOID(node.check_cluster());
    KubeadmNode& found = node.kubeadm;
    found.notes.push_back(
        fmt::format("etcd: its CA, and its flags except --max-request-bytes. The datastore uses "
                    "ports {} and {}",
                    options.host.client_port, options.host.peer_port));
    std::vector<std::string> keys;
    for (const char* flag :
         {"client-ca-file", "requestheader-client-ca-file", "service-account-signing-key-file"})
        keys.push_back(found.api_server.value(flag));
    json::object report;
    const auto section = [&](const char* key, const char* title, const auto& lines) {
        report[key] = json::value_from(lines);
        if (!as_json && !lines.empty()) fmt::print("{}:\n  {}\n", title, fmt::join(lines, "\n  "));
    };
    section("keys", "CAs and keys that carry over", keys);
    section("names", "API server names that carry over", found.keyring.names);
    std::vector<std::string> settings = found.keyring.settings;
    for (auto& line : settings)
        if (line.starts_with("https-proxy:") && line.find('@') != line.npos)
            line = "https-proxy: CLASSIFIED";
    section("settings", "Settings that carry over", settings);
    section("files", "Files that every control-plane node must keep", found.files);
    section("notes", "Not needed or not carried over", found.notes);
    auto warnings =
        hosts::expiring_adopted_cas(found.keyring, options.host.lifetimes, hosts::Clock::now());
    if (!found.keyring.external_cas.empty())
        warnings.push_back(keys.front() +
                           " has no key, so it is an external CA. You must still renew its "
                           "certificates and sign CSRs");
    if (found.blockers.empty())
        if (const auto done = rehearse_migration(&node, &warnings); !done)
            found.blockers.push_back("the rehearsal failed: " + done.error().message);
    section("warnings", "Warnings", warnings);
    section("blockers", "Blockers", found.blockers);
    if (as_json) fmt::print("{}\n", json::serialize(report));
    (void)std::fflush(stdout);
    TRY_VOID(found.verdict());
    say("nothing blocks the migration of this node");
    return {};
}

base::Result<hosts::Keyring> adopt_offline(const std::string& snapshot, const std::string& pki,
                                           const MasterHost& host) {
    std::error_code ec;
    const fs::path directory = fs::canonical(pki, ec);
    if (ec) return base::invalid_argument("--pki " + pki + ": " + ec.message());
    const StaticPods pods(directory.parent_path());
    auto node = KubeadmNode::read(pods, directory);
    if (!node && node.error().code == base::Code::kNotFound)
        return node.error().with_context("--pki must be in a complete copy of /etc/kubernetes");
    if (!node) return node.error();
    TRY(const auto source, open_snapshot_source(snapshot, "/registry/"));
    TRY(const auto own_keys, open_snapshot_source(snapshot, std::string(hosts::kKeyringKey)));
    TRY(const auto keyrings, own_keys->next());
    if (!keyrings.empty())
        return base::invalid_argument(snapshot + " is of a Coxswain cluster; use coxctl restore");
    TRY_VOID(check_no_etcd_users(*source));
    TRY_VOID(node->check_objects(*source));
    node->check_kubelets();
    TRY_VOID(node->verdict());
    TRY_VOID(check_disk_space(host.state(), fs::file_size(snapshot, ec)));
    for (const auto& file : node->files)
        say("every control-plane node needs {}", file);
    return std::move(node->keyring);
}

}  // namespace tools
