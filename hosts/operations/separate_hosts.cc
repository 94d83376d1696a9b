#include "hosts/operations/separate_hosts.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <filesystem>
#include <map>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/keys/api_names.h"
#include "hosts/keys/kubeconfig.h"
#include "hosts/keys/quorum_time.h"
#include "hosts/node/host_store.h"
#include "hosts/settings/settings.h"
#include "hosts/system/own_address.h"
#include "hosts/system/remove_tree.h"
#include "hosts/system/retry.h"
#include "hosts/system/shell.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {
namespace {

constexpr const char* kSharedFile = "cluster.yaml";

// What is written for one process.
struct ProcessDirectory {
    std::string role;
    std::string path;                          // on the process's host
    Spec config;                               // of config.yaml
    std::map<std::string, std::string> files;  // the other files' contents, by name

    // Returns the file's path on the process's host.
    std::string add(const std::string& name, std::string content) {
        files[name] = std::move(content);
        return path + "/" + name;
    }
};

base::Result<std::string> full_directory_path(const char* flag, const std::string& directory) {
    if (directory.empty()) return base::invalid_argument(fmt::format("{} must not be empty", flag));
    TRY_VOID(check_storable_path(flag, directory));
    return normal_directory(directory);
}

base::Status write_process_directory(ProcessDirectory directory,
                                     const std::vector<std::string>& settings, const char* flag,
                                     const std::string& output) {
    for (const std::string& line : settings) {
        TRY(const Spec one, parse_spec(line, "--set"));
        for (const auto& [key, values] : one)
            directory.config[key] = values;
    }
    std::error_code ec;
    if (std::filesystem::exists(output, ec) && !std::filesystem::is_empty(output, ec))
        return base::invalid_argument(fmt::format("{} {} is not empty", flag, output));
    directory.add(kRoleFile, directory.role);
    directory.add("config.yaml", fmt::format("# Created by coxctl. coxswain {} --help lists the "
                                             "available keys.\n{}",
                                             directory.role, spec_text(directory.config)));
    TRY_VOID(in_context(base::make_directories(output, 0700), flag));
    for (const auto& [name, content] : directory.files)
        TRY_VOID(base::write_file_atomic(fmt::format("{}/{}", output, name), content, 0600));
    return {};
}

void print_start_command(const ProcessDirectory& directory) {
    fmt::print("coxswain {} --config {}\n", directory.role,
               shell_word(directory.path + "/config.yaml"));
}

std::string https_url(const std::string& host, std::uint16_t port) {
    return "https://" + net::Endpoint{host, port}.to_string();
}

void add_keyring(const std::string& sealed, const std::string& cluster_key,
                 ProcessDirectory* directory) {
    directory->add("keyring", sealed);
    directory->add("cluster.key", base::base64_encode(cluster_key) + "\n");
    directory->config["host-dir"] = {directory->path};
}

// Adds what config.yaml needs beside the way in which the member enters the cluster.
void place_store(const std::string& name, const std::string& host, ProcessDirectory* directory) {
    const HostOptions ports;
    const std::string state =
        directory->path == kHostDirectory ? "/var/lib/coxswain" : directory->path + "/state";
    const std::string listen = listen_address(host);
    directory->config.insert(
        {{"name", {name}},
         {"data-dir", {state + "/data"}},
         {"listen-peer", {net::Endpoint{listen, ports.peer_port}.to_string()}},
         {"advertise-peer", {https_url(host, ports.peer_port)}},
         {"listen-client", {net::Endpoint{listen, ports.client_port}.to_string()}},
         {"advertise-client", {https_url(host, ports.client_port)}}});
    const Spec defaults = default_settings({.directory = directory->path, .state = state});
    for (const char* key : {"snapshot-dir", "snapshot-schedule"})
        copy_setting(defaults, key, &directory->config);
}

// The host of the member `name` in the values of initial-cluster, or "".
std::string initial_host(const std::vector<std::string>& members, const std::string& name) {
    for (const std::string& member : members)
        if (member.starts_with(name + "="))
            return net::Endpoint::parse(member.substr(name.size() + 1))
                .value_or(net::Endpoint())
                .host;
    return "";
}

// From NAME=HOST to the values of initial-cluster.
base::Result<std::vector<std::string>> initial_members_of(const std::vector<std::string>& stores) {
    std::vector<std::string> out;
    for (const std::string& store : stores) {
        const std::size_t equals = store.find('=');
        if (equals == std::string::npos)
            return base::invalid_argument("expected NAME=HOST, not " + store);
        const std::string name = store.substr(0, equals);
        const std::string host = store.substr(equals + 1);
        TRY_VOID(hosts::check_master_name(name));
        TRY_VOID(hosts::check_host(host));
        const std::string url = "=" + https_url(host, HostOptions().peer_port);
        const auto conflicts = [&](const std::string& other) {
            return other.starts_with(name + "=") || other.ends_with(url);
        };
        if (std::ranges::any_of(out, conflicts))
            return base::invalid_argument(store + " repeats another member's name or host");
        out.push_back(name + url);
    }
    return out;
}

// Of the voters. A member that has only just started is waited for.
base::Result<std::vector<std::string>> store_urls(const MasterHost& host) {
    TRY(const Target store, host_target(host));
    std::vector<std::string> out;
    const auto listed = retry_for(base::Millis(10'000), [&]() -> base::Status {
        TRY(const auto list, current_members(store));
        out.clear();
        for (const ClusterNode& member : list.nodes) {
            // One that was added, and has no name yet.
            if (member.is_learner || member.name == fmt::format("{:x}", member.id)) continue;
            if (member.client_url.empty())
                return base::unavailable("member " + member.name + " has never started");
            out.push_back(member.client_url);
        }
        return {};
    });
    if (!listed) return listed.error().with_context("cannot list the datastore's members");
    return out;
}

base::Status plan_store(const MasterHost& host, const ProcessRequest& request,
                        ProcessDirectory* directory) {
    if (separate_role(host.files().directory()).empty())
        return base::invalid_argument(
            "the datastore of this cluster runs on its control-plane nodes; to add one, run coxctl "
            "token create");
    if (request.name.empty()) return base::invalid_argument("--name is required for a store");
    TRY(Spec own, host.settings());
    const std::string initial = initial_host(own["initial-cluster"], request.name);
    if (request.address.empty()) {
        if (initial.empty())
            return base::invalid_argument(fmt::format(
                "--name {} is not an initial member; to add a member, also give --address",
                request.name));
        for (const char* key : {"initial-cluster", "cluster-token"})
            copy_setting(own, key, &directory->config);
        place_store(request.name, initial, directory);
        return {};
    }
    TRY_VOID(in_context(hosts::check_host(request.address), "--address"));
    TRY(directory->config["join"], store_urls(host));
    place_store(request.name, request.address, directory);
    return {};
}

base::Status plan_api_server(const MasterHost& host, const ProcessRequest& request,
                             ProcessDirectory* directory) {
    const auto address = hosts::parse_api_name(request.address);
    if (!address || hosts::canonical_ip(address->host).empty() || is_everywhere(address->host))
        return base::invalid_argument(
            "--address must be the IP address of the API server's host, as IP or IP:PORT");
    TRY(directory->config["store"], store_urls(host));
    directory->config["listen-api"] = {address->to_string()};
    directory->config.try_emplace("name", 1, "apiserver");
    return {};
}

// The controllers and the scheduler get only those files and credentials of the specification that
// they read.
void keep_own_secrets(const std::string& role, Spec* spec) {
    const auto reads = [&](const std::string& key) {
        if (role == "scheduler") return key == "scheduler-config";
        return key == "root-ca-file" || key.starts_with("cluster-signing-") ||
               key == "service-account-private-key-file" ||
               key == "service-account-signing-key-file";
    };
    Spec kept;
    for (const auto& [key, values] : *spec) {
        const std::string value = comma_separated(values);
        if (reads(key) && value.starts_with(kSpecFiles)) copy_setting(*spec, value, &kept);
        const bool is_open =
            value.find(kSpecFiles) == std::string::npos && show_setting(*spec, key) == value;
        if (reads(key) || is_open) kept[key] = values;
    }
    *spec = std::move(kept);
}

// The cluster specification as the keys of `coxswain server`. Its files go into `directory`.
base::Result<Spec> shared_settings(const hosts::Keyring& keyring, ProcessDirectory* directory) {
    TRY(Spec spec, spec_from_lines(keyring.settings));
    const bool is_api = directory->role == "apiserver";
    if (!is_api) keep_own_secrets(directory->role, &spec);
    // The HAProxy of the VIP connects only to control-plane nodes.
    if (!spec.contains("proxy-protocol-sources")) spec.erase("proxy-protocol-port");
    for (auto& [key, values] : spec) {
        for (std::string& value : values)
            boost::replace_all(value, kSpecFiles, directory->path + "/spec-");
        if (key.starts_with(kSpecFiles))
            directory->add("spec-" + key.substr(kSpecFiles.size()), spec_file(spec, key));
    }
    Spec out = resolve_spec(
        spec, {.directory = directory->path, .is_adopted = is_api && keyring.is_adopted});
    std::erase_if(out, [](const auto& entry) {
        return is_per_host(entry.first) || entry.first.starts_with("snapshot-");
    });
    return out;
}

// What a control-plane node's controllers take from its keyring.
void add_controller_keys(const hosts::Keyring& keyring, const Spec& shared,
                         ProcessDirectory* directory) {
    Spec& config = directory->config;
    config["use-service-account-credentials"] = {"true"};
    if (!shared.contains("root-ca-file")) {
        std::string cas = hosts::believed(keyring.api_cas());
        // With coxctl's workers, pods also verify the kubelets.
        if (shared.contains(kPodNetworkKey)) cas += hosts::believed(keyring.users);
        config["root-ca-file"] = {directory->add("ca.crt", std::move(cas))};
    }
    if (!shared.contains("service-account-private-key-file") &&
        !shared.contains("service-account-signing-key-file") &&
        !shared.contains("service-account-signing-endpoint"))
        config["service-account-private-key-file"] = {directory->add("sa.key", keyring.accounts)};
    const auto is_signer = [](const auto& entry) {
        return entry.first.starts_with("cluster-signing-") && entry.first.ends_with("-file");
    };
    if (!keyring.external_cas.empty() || std::ranges::any_of(shared, is_signer)) return;
    const net::KeyPair& ca = keyring.users.front().pair;
    config["cluster-signing-cert-file"] = {directory->add("users-ca.crt", ca.certificate)};
    config["cluster-signing-key-file"] = {directory->add("users-ca.key", ca.key)};
}

// Returns when the certificate expires.
base::Result<hosts::Clock::time_point> add_kubeconfig(const MasterHost& host,
                                                      const hosts::Keyring& keyring,
                                                      const std::string& server,
                                                      ProcessDirectory* directory) {
    std::string url = host.identity(keyring).api_url;
    if (!server.empty()) {
        TRY(const auto endpoint, in_context(hosts::parse_api_name(server), "--server"));
        url = https_url(endpoint.host, endpoint.port);
    }
    const char* user =
        directory->role == "scheduler" ? "system:kube-scheduler" : "system:kube-controller-manager";
    const auto spec = hosts::client_spec(user, host.lifetimes().certificate);
    TRY(const net::KeyPair pair, hosts::issue(keyring.users, spec));
    directory->config["kubeconfig"] = {directory->add(
        "kubeconfig", hosts::kubeconfig(url, hosts::believed(keyring.api_cas()), pair))};
    TRY(const auto info, net::parse_certificate(pair.certificate));
    return info.not_after;
}

base::Result<ProcessDirectory> empty_process_directory(const ProcessRequest& request) {
    const bool is_elected = request.role == "controllers" || request.role == "scheduler";
    if (!(is_elected ? request.address : request.server).empty())
        return base::invalid_argument(fmt::format("{} does not apply to the role {}",
                                                  is_elected ? "--address" : "--server",
                                                  request.role));
    ProcessDirectory out{.role = request.role, .path = kHostDirectory};
    if (request.role != "store") out.path += "-" + request.role;
    if (!request.install_directory.empty()) {
        TRY(out.path, full_directory_path("--install-dir", request.install_directory));
    }
    if (request.name.empty()) return out;
    TRY_VOID(in_context(hosts::check_master_name(request.name), "--name"));
    out.config["name"] = {request.name};
    return out;
}

}  // namespace

base::Status init_separate_cluster(const SeparateClusterOptions& options) {
    TRY(const auto members, in_context(initial_members_of(options.stores), "--store"));
    const std::string name = options.name.empty() ? short_host_name() : options.name;
    const std::string host = initial_host(members, name);
    if (host.empty())
        return base::invalid_argument("--store has no member " + name +
                                      "; give the name of this host's member with --name");
    if (!may_be_own(host))
        return base::invalid_argument("--store: " + host + " is not an address of this host");
    TRY(hosts::Keyring keyring, hosts::make_keyring(hosts::Lifetimes()));
    for (const std::string& api : options.api_names)
        TRY_VOID(in_context(hosts::parse_api_name(api), "--api-address"));
    keyring.names = options.api_names;
    if (hosts::api_url(keyring, "").empty())
        return base::invalid_argument("--api-address needs a name without a wildcard");
    keyring.secrets.add_key();
    const std::string cluster_key = base::random_bytes(base::kSealKeyBytes);
    TRY(const std::string sealed, hosts::seal_keyring(keyring, cluster_key));

    ProcessDirectory directory{.role = "store"};
    TRY(directory.path, full_directory_path("--dir", options.directory));
    add_keyring(sealed, cluster_key, &directory);
    directory.config["initial-cluster"] = members;
    directory.config["cluster-token"] = {base::hex_encode(base::random_bytes(8))};
    place_store(name, host, &directory);
    std::error_code ec;
    TRY(const Config config, config_of(directory.config));
    if (const std::string& data = config.store.data_dir;
        std::filesystem::exists(data + "/identity", ec))
        return base::invalid_argument(
            data + " has the data of an earlier cluster; move it away if it is no longer needed");
    TRY_VOID(write_process_directory(directory, options.settings, "--dir", directory.path));
    say("created the cluster's CAs and keys. Back up {}/cluster.key to another host: the Secrets "
        "in a snapshot need it. This command runs the member {}:",
        directory.path, name);
    print_start_command(directory);
    return {};
}

base::Status issue_process(const MasterHost& host, const ProcessRequest& request) {
    TRY_VOID(hosts::QuorumTime::measure(host.files()).check_not_outvoted());
    TRY(const std::string output, full_directory_path("--to", request.output));
    TRY(ProcessDirectory directory, empty_process_directory(request));
    TRY(const std::string sealed, host.files().keyring());
    TRY(const std::string saved_key, host.files().cluster_key());
    const std::string cluster_key = host.files().key_for(sealed, saved_key);
    TRY(const hosts::Keyring keyring, hosts::open_keyring(sealed, cluster_key));
    std::string note;
    if (request.role == "store" || request.role == "apiserver") {
        add_keyring(sealed, cluster_key, &directory);
        TRY_VOID(request.role == "store" ? plan_store(host, request, &directory)
                                         : plan_api_server(host, request, &directory));
        note = "It has all of the cluster's keys";
    } else {
        TRY(const auto expiry, add_kubeconfig(host, keyring, request.server, &directory));
        note = fmt::format("Its certificate expires on {:%F}",
                           fmt::gmtime(hosts::Clock::to_time_t(expiry)));
    }
    if (request.role != "store") {
        TRY(const Spec shared, shared_settings(keyring, &directory));
        if (request.role == "controllers") add_controller_keys(keyring, shared, &directory);
        directory.add(kSharedFile, spec_text(shared));
        directory.config["server-config"] = {kSharedFile};
    }
    TRY_VOID(write_process_directory(directory, request.settings, "--to", output));
    say("wrote {}. {}. Move it to {} on the process's host, and run this there:", request.output,
        note, directory.path);
    print_start_command(directory);
    return {};
}

}  // namespace tools
