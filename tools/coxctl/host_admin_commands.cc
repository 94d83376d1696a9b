// `coxctl token`, `certs` and `secrets`: on a master's host.

#include <fmt/format.h>

#include <fmt/ranges.h>
#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/json.hpp>

#include "base/file.h"
#include "api/client/kubeconfig.h"
#include "hosts/keys/api_names.h"
#include "hosts/local/cluster.h"
#include "hosts/engine/joint_change.h"
#include "hosts/node/host_store.h"
#include "hosts/node/member_roles.h"
#include "hosts/system/http_call.h"
#include "hosts/objects/node_token.h"
#include "hosts/operations/revocation.h"
#include "hosts/operations/secrets.h"
#include "hosts/system/retry.h"
#include "hosts/system/shell.h"
#include "hosts/objects/cluster_profile.h"
#include "hosts/system/table.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"
#include "hosts/operations/credentials.h"
#include "hosts/keys/quorum_time.h"

namespace tools {

namespace {

struct Flags {
    int uses = 1;
    std::string life = "1h";
    bool authority = false;
    std::vector<std::string> names;
    std::vector<std::string> removed_names;
    std::string external_ca;
    bool drops_cas = false;
    bool dry_run = false;
    std::string replaces;
    bool standby = false;
    bool arbiter = false;
    bool node = false;
    bool worker = false;
} flags;

base::Status create_token(const MasterHost& host) {
    TRY(const std::chrono::seconds seconds, parse_ttl(flags.life));
    TRY_VOID(host.check_serves_api());
    std::string role = flags.arbiter ? " --arbiter" : "";
    if (!flags.replaces.empty()) {
        TRY(const Target store, host_target(host));
        TRY(const auto list, current_members(store));
        const ClusterNode* old = list.find(&ClusterNode::name, flags.replaces);
        if (old == nullptr)
            return base::invalid_argument(
                "--replace " + shell_word(flags.replaces) +
                ": the cluster has no such member; coxctl member list shows the names");
        TRY(const TextByName workers, recorded_workers(store));
        if (!flags.arbiter && old->serves_api() && workers.contains(old->name)) role = " --worker";
    }
    TRY(const std::string line, flags.worker ? make_worker_join_line(host, seconds)
                                : flags.node ? make_node_join_line(host, seconds)
                                             : make_join_line(host, flags.uses, seconds,
                                                              flags.standby ? "standby" : "join"));
    fmt::print("{}{}{}\n", line, role,
               flags.replaces.empty() ? "" : " --replace " + shell_word(flags.replaces));
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    if (flags.node && hosts::api_url(keyring, "").empty())
        say("warning: without a VIP or a load balancer, these nodes depend on {} alone. Those of "
            "coxctl token create --worker fail over by themselves",
            host.name());
    return {};
}

// --- certs

struct Row {
    std::string what;
    std::string file;
    net::CertificateInfo info;
};

base::Status add_row(const char* what, const std::string& file, std::string_view pem,
                     std::vector<Row>* out) {
    TRY(auto info, in_context(net::parse_certificate(pem), file));
    out->push_back({what, file, std::move(info)});
    return {};
}

base::Result<std::vector<Row>> local_certificates() {
    TRY(const Cluster cluster, open_local_cluster());
    std::vector<Row> out;
    if (cluster.insecure()) return out;
    std::vector<std::pair<const char*, std::string>> files;
    for (const ClusterMember& member : cluster.members())
        files.emplace_back("control-plane node", member.name);
    for (const ClusterProcess& process : cluster.processes())
        if (!process.lease.empty()) files.emplace_back("component", process.name);
    files.insert(files.end(), {{"administrator", "kubernetes-admin"}, {"datastore client", "admin"}});
    // It is missing if the members' settings name another one.
    if (base::read_file(cluster.pki("kubelet-client.crt")))
        files.emplace_back("kubelet client", "kubelet-client");
    files.insert(files.end(), {{"cluster CA", "ca"}, {"user CA", "users-ca"}});
    for (const auto& [what, name] : files) {
        const std::string file = cluster.pki(name + ".crt");
        TRY(const std::string pem, base::read_file(file));
        TRY_VOID(add_row(what, file, pem, &out));
    }
    return out;
}

base::Result<std::vector<Row>> host_certificates() {
    TRY(const MasterHost host, MasterHost::open(host_directory()));
    std::vector<Row> out;
    const hosts::HostFiles& files = host.files();
    TRY(const std::string master, base::read_file(files.master()));
    TRY_VOID(add_row("control-plane node", files.master(), master, &out));
    TRY(const api::Kubeconfig admin, api::read_kubeconfig(files.kubeconfig()));
    TRY_VOID(add_row("administrator", files.kubeconfig(),
                     admin.client.tls.value_or(net::ClientTls()).certificate.pem, &out));
    // It is missing until the server has run in this release.
    const ApiConfig own = host.config().value_or(Config()).api;
    const std::string kubelet_client =
        own.kubelet_certificate.empty() ? files.kubelet_client() : own.kubelet_certificate;
    if (const auto pem = base::read_file(kubelet_client))
        TRY_VOID(add_row("kubelet client", kubelet_client, *pem, &out));
    TRY(const hosts::Keyring keyring, files.open_keyring());
    if (keyring.is_adopted)
        for (const auto& [what, file] :
             {std::pair("API server", own.serving_certificate),
              {"front-proxy client", own.authentication.front_proxy.client_certificate},
              {"front-proxy CA", own.authentication.front_proxy.ca_file}}) {
            if (file.empty()) continue;
            TRY(const std::string pem, base::read_file(file));
            TRY_VOID(add_row(what, file, pem, &out));
        }
    for (const auto& a : keyring.external_cas)
        TRY_VOID(add_row("external CA", files.users_authority(), a.pair.certificate, &out));
    // A replaced CA stays in the keyring long after it has expired.
    const auto is_in_use = [](const hosts::Authorities& all, const hosts::Authority& ca) {
        const auto info = net::parse_certificate(ca.pair.certificate);
        return !ca.is_revoked &&
               (&ca == &all.front() || !info || info->not_after > hosts::Clock::now());
    };
    for (const auto& a : keyring.masters)
        if (is_in_use(keyring.masters, a))
            TRY_VOID(add_row("cluster CA", files.authority(), a.pair.certificate, &out));
    for (const auto& a : keyring.users)
        if (is_in_use(keyring.users, a))
            TRY_VOID(
                add_row("user CA", files.users_authority(), a.pair.certificate, &out));
    return out;
}

base::Status certs_status() {
    TRY(const auto rows, local_cluster_directory().empty() ? host_certificates() : local_certificates());
    const auto now = hosts::Clock::now();
    const auto days = [&](const Row& row) {
        return std::chrono::duration_cast<std::chrono::hours>(row.info.not_after - now).count() /
               24;
    };
    Table table({"WHAT", "NAME", "ENDS", "DAYS", "FILE"});
    json::array list;
    for (const auto& row : rows) {
        const std::string end = utc_text(row.info.not_after);
        table.add(row.what, row.info.common_name, end, days(row), row.file);
        list.push_back(json::object{{"what", row.what},
                                    {"name", row.info.common_name},
                                    {"ends", end},
                                    {"issuer", row.info.issuer},
                                    {"file", row.file}});
    }
    return print_result({{"certificates", std::move(list)}}, table.text());
}

// Listeners look at their files every other second.
base::Status wait_until_served(const MasterHost& host, const hosts::Keyring& keyring) {
    constexpr base::Millis kPatience{10'000}, kCallTimeout{2000};
    net::ClientTls newest;
    newest.ca = net::PemSource::from_text(keyring.api_cas().front().pair.certificate);
    newest.ca.pem += hosts::believed(keyring.external_cas);
    const auto answer = retry_for(
        kPatience, [&] { return http_call(host.api_url() + "/livez", newest, kCallTimeout); });
    if (answer) return {};
    return answer.error().with_context(
        "the running control plane has not loaded the new certificates");
}

base::Status replace_external_cas(const MasterHost& host, hosts::Keyring* keyring) {
    if (keyring->external_cas.empty())
        return base::invalid_argument("the cluster has no external CA");
    net::ClientTls tls;
    TRY(tls.ca.pem, base::read_file(flags.external_ca));
    TRY(auto cas, hosts::parse_cas(tls.ca.pem));
    for (const auto& old : keyring->external_cas)
        if (!flags.drops_cas && hosts::believed(cas).find(old.pair.certificate) == std::string::npos)
            return base::invalid_argument(
                "it lacks a trusted CA; add --force once no node or client uses that CA");
    keyring->external_cas = std::move(cas);
    // A bundle without the CA that is in use would lock everybody out.
    TRY_VOID(http_call(host.api_url() + "/livez", tls, base::Millis(5000)));
    return {};
}

// Whether an API server of this cluster responds there, although it may lack that name so far.
bool leads_to_api(const MasterHost& host, const std::string& url) {
    net::ClientTls tls = host.api_tls();
    for (const char* name : {"kubernetes", ""}) {
        tls.server_name = name;
        if (http_call(url + "/livez", tls, base::Millis(2000))) return true;
    }
    return false;
}

// The first name is the address in kubeconfigs, so another one takes that place only if it works.
base::Status change_api_names(const MasterHost& host, const std::string& vip,
                              hosts::Keyring* keyring) {
    std::vector<std::string>& names = keyring->names;
    const std::string before = hosts::api_url(*keyring, "");
    for (const auto& name : flags.removed_names)
        if (std::erase_if(names, [&](auto& one) { return hosts::plain_api_name(one) == name; }) == 0)
            return base::invalid_argument(fmt::format(
                "--remove-name {}: no such name; the names are [{}]", name, fmt::join(names, ", ")));
    for (const auto& name : flags.names) {
        const auto found = std::ranges::find(names, name, hosts::plain_api_name);
        (found != names.end() ? *found : names.emplace_back()) = name;
    }
    for (std::string& name : names) {
        const auto endpoint = hosts::parse_api_name(name);
        if (!endpoint || endpoint->host.starts_with('*')) continue;
        const std::string url = "https://" + endpoint->to_string();
        if (url == before || endpoint->host == vip || leads_to_api(host, url)) break;
        name += hosts::kCertificateOnly;
    }
    return {};
}

base::Status certs_renew(const MasterHost& host) {
    for (const auto& name : flags.names)
        TRY_VOID(in_context(hosts::parse_api_name(name), "--add-name"));
    TRY(const Config config, flags.removed_names.empty() && flags.names.empty() ? Config() : host.config());
    for (const auto& name : flags.removed_names)
        if (const auto api = hosts::parse_api_name(name);
            api && api->host == config.store.vip && !flags.drops_cas)
            return base::invalid_argument("--remove-name " + name +
                                          " cuts off the clients of the VIP; change vip with "
                                          "coxctl config apply, or add --force");
    const auto change = [&](hosts::Keyring* keyring) -> base::Status {
        TRY_VOID(change_api_names(host, config.store.vip, keyring));
        if (!flags.external_ca.empty())
            if (const auto done = replace_external_cas(host, keyring); !done)
                return done.error().with_context("--external-ca " + flags.external_ca);
        if (flags.authority)
            TRY_VOID(hosts::renew(keyring, host.lifetimes(), hosts::Clock::now(), true));
        return {};
    };
    const bool for_all = flags.authority || !flags.names.empty() ||
                         !flags.removed_names.empty() || !flags.external_ca.empty();
    TRY_VOID(hosts::QuorumTime::measure(host.files()).check_not_outvoted());
    hosts::Keyring keyring;
    if (for_all) {
        JointChange joint{"coxctl certs renew"};
        joint.plan = [&]() -> base::Result<std::string> {
            TRY(keyring, stored_keyring(host));
            TRY(const StoredSpec stored, StoredSpec::from(keyring));
            // Its completion would also revoke the CAs that are in use now.
            for (const std::string other : {kRevokeCasCommand, kRevokeKeysCommand})
                if (flags.authority && stored.unfinished.contains(other))
                    return base::invalid_argument(
                        other + " has not finished; run coxctl rollout resume first");
            if (flags.authority) TRY_VOID(hosts::QuorumTime::measure(host.files()).check_confirmed());
            TRY_VOID(change(&keyring));
            return fmt::format(
                "{}{}serve the API under the nodes' own names and [{}]\n",
                flags.authority ? "create new CAs, and still trust the old ones\n" : "",
                flags.external_ca.empty() ? "" : "replace the external CAs\n",
                fmt::join(keyring.names, ", "));
        };
        joint.commit = [&]() -> base::Status {
            TRY(keyring, change_keyring(host, change));
            return {};
        };
        TRY_VOID(run_joint_change(host, joint, {.dry_run = flags.dry_run}));
    } else {
        TRY(keyring, host.files().open_keyring());
    }
    if (flags.dry_run) return fmt::print("renew this node's certificates\n"), base::Status();
    TRY_VOID(hosts::repair_dates(&keyring, hosts::Clock::now()));
    TRY(const auto written, host.files().refresh(keyring, host.identity(keyring), host.lifetimes(),
                                                 hosts::Clock::now(), true));
    for (const auto& file : written)
        fmt::print("updated {}/{}\n", host.files().directory(), file);
    if (!flags.names.empty() || !flags.removed_names.empty())
        fmt::print("kubeconfigs use {}\n", hosts::api_url(keyring, "each node's own address"));
    if (for_all) fmt::print("the other control-plane nodes apply the change within 30 seconds\n");
    return host.runs() && host.serves_api() ? wait_until_served(host, keyring) : base::Status();
}

// --- secrets

base::Status secrets_status() {
    if (local_cluster_directory().empty()) return print_secrets_status(host_directory(), as_json());
    TRY(const Cluster cluster, open_local_cluster());
    return print_secrets_status(target_of(cluster), as_json());
}

}  // namespace

void add_host_admin_commands(CLI::App& app) {
    auto* token = add_group(
        app, "token",
        "Manage the tokens with which control-plane nodes, standbys and worker nodes join.");
    auto* create = node_command(
        *token, "create", "Create a join token and print the command to run on the joining host.",
        create_token);
    add_number(create, "--uses", flags.uses, "Number of hosts that can join with the token.", 1,
               99);
    add_text(create, "--ttl", flags.life, "Lifetime of the token, as a duration such as 1h.");

    create->add_option("--replace", flags.replaces,
                       "Name of the failed control-plane node that the joining host replaces.");
    create
        ->add_flag(
            "--standby", flags.standby,
            "Create a token for a standby, which replicates the datastore as a non-voting learner.")
        ->excludes("--replace");
    create
        ->add_flag(
            "--kubeadm", flags.node,
            "Create a bootstrap token with which any number of worker nodes can run kubeadm join.")
        ->excludes("--replace", "--standby", "--uses");
    create
        ->add_flag("--worker", flags.worker,
                   "Create a token with which any number of workers can run coxctl join. It grants "
                   "only a node's permissions.")
        ->excludes("--replace", "--standby", "--uses", "--kubeadm");
    create
        ->add_flag("--arbiter", flags.arbiter,
                   "Create a token for an arbiter, a small host that only votes in the datastore.")
        ->excludes("--standby", "--kubeadm", "--worker");

    auto* certs =
        add_group(app, "certs", "Inspect and renew the certificates of this control-plane node.");
    add_cluster_option(host_command(*certs, "status",
                                    "List the certificates with their purposes and expiry dates.",
                                    certs_status));
    auto* renew =
        node_command(*certs, "renew",
                     "Renew this node's certificates now. A running control plane also renews "
                     "them automatically.",
                     certs_renew);
    renew->add_flag("--rotate-ca", flags.authority,
                    "Also rotate the cluster's CAs. The old CAs stay trusted until they expire, or "
                    "until coxctl revoke old-cas.");
    add_list(renew, "--add-name", flags.names,
             "Add a host or host:port at which clients reach the API to the serving "
             "certificates of all control-plane nodes. If the cluster has no address yet, and "
             "the API responds at this name, kubeconfigs use it.");
    add_list(renew, "--remove-name", flags.removed_names,
             "Remove a name that --add-name or init --api-address added from all serving "
             "certificates.");
    renew->add_option("--external-ca", flags.external_ca,
                      "Replace the trusted external CAs of a migrated cluster with this PEM file.");
    renew->add_flag("--force", flags.drops_cas,
                    "Let --external-ca drop a trusted CA, or --remove-name the VIP.");
    add_dry_run_flag(renew, &flags.dry_run);

    auto* secrets = add_group(app, "secrets", "Manage the encryption of Secrets at rest.");
    add_cluster_option(host_command(*secrets, "status",
                                    "Show the current key and how the Secrets are stored.",
                                    secrets_status));
    for (const auto& one :
         {std::pair("enable", "Turn encryption on and encrypt the existing Secrets."),
          {"rotate", "Create a new key and re-encrypt all Secrets with it."},
          {"disable", "Turn encryption off and store all Secrets in plaintext."}}) {
        const auto run = [verb = one.first](const MasterHost& host) {
            return run_secrets_command(host, verb, {.dry_run = flags.dry_run});
        };
        add_dry_run_flag(node_command(*secrets, one.first, one.second, run), &flags.dry_run);
    }
    node_command(*secrets, "export", "Print the secret keys as an EncryptionConfiguration.",
                 print_secrets_configuration);
}

}  // namespace tools
