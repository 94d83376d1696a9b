#include "hosts/node/master_host.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "api/codec/quote.h"
#include "base/file.h"
#include "hosts/keys/api_names.h"
#include "hosts/coordination/fence.h"
#include "hosts/keys/join.h"
#include "hosts/settings/config_lines.h"
#include "hosts/system/own_address.h"
#include "hosts/system/remove_tree.h"
#include "hosts/settings/settings.h"
#include "hosts/settings/convergence.h"
#include "hosts/settings/trial.h"
#include "kvstore/admin/known_peers.h"
#include "hosts/node/host_record.h"
#include "hosts/node/last_exit.h"

namespace tools {

namespace {

constexpr const char* kState = "/var/lib/coxswain";

// The same from every working directory. A control character could not be put into a unit file.
base::Result<std::string> absolute_path(const std::string& path, const char* flag) {
    TRY_VOID(check_storable_path(flag, path));
    return fs::absolute(path).string();
}

base::Status check_port(const std::string& host, std::uint16_t port, const char* flag) {
    if (can_listen(host, port)) return {};
    return failed_precondition(fmt::format(
        "{} {} is already in use on {}; stop the process that uses it, or choose another port",
        flag, port, host));
}

// Those that coxctl and the server create in the host directory.
constexpr const char* kOwnFiles[] = {
    "config.yaml", "cluster.key", "keyring", "ca.crt", "users-ca.crt", "master.pem",
    "kubelet-client.pem", "sa.key", "admin.kubeconfig", "config.trial", "config.previous",
    "config.rejected", "revoked", "node.key", kKnownPeersFile, hosts::kMigrationFile};

// The data directory may be a mount point.
std::vector<fs::path> data_entries(const std::string& directory) {
    std::vector<fs::path> out = entries_of(directory);
    std::erase(out, fs::path(directory) / "lost+found");
    return out;
}

base::Result<hosts::Lifetimes> lifetimes_in(const std::vector<std::string>& settings) {
    TRY(const Config config, config_of_lines(settings));
    TRY_VOID(config.lifetimes.check());
    return config.lifetimes;
}

// Only the node's identity, so that a mistake elsewhere in the file keeps no command from running.
base::Status read_identity(const std::string& text, const std::string& file, ConfigReader& reader) {
    const auto is_other = [](const std::string& key) {
        return !is_per_host(key) && !key.ends_with("-lifetime");
    };
    std::string own = text;  // without the other keys, which may be repeated
    for (const std::string& line : lines_of(text))
        if (const std::string key = line.substr(0, line.find(':')); is_other(key))
            own = without_key(own, key);
    const auto whole = parse_settings(text, file), part = parse_settings(own, file);
    TRY(Settings settings, !whole && part && !part->entries.empty() ? part : whole);
    std::erase_if(settings.entries, [&](const Setting& one) { return is_other(one.key); });
    TRY_VOID(reader.add_file(settings, file));
    TRY_VOID(reader.finish());
    return reader.config.lifetimes.check();
}

}  // namespace

std::string separate_role(const std::string& directory) {
    return base::read_file(directory + "/" + kRoleFile).value_or("");
}

std::string short_host_name() {
    char text[256] = {};
    (void)::gethostname(text, sizeof text - 1);
    std::string out(text);
    return out.substr(0, out.find('.'));
}

base::Result<MasterHost> MasterHost::plan(HostOptions o, const std::vector<std::string>& settings,
                                          const std::string& towards) {
    TRY(o.lifetimes, lifetimes_in(settings));
    TRY(o.directory, absolute_path(o.directory, "--dir"));
    const bool is_usual = o.directory == kHostDirectory;
    if (o.state.empty()) o.state = is_usual ? kState : o.directory + "/state";
    TRY(o.state, absolute_path(o.state, "--state-dir"));
    if (o.name.empty()) o.name = short_host_name();
    TRY_VOID(hosts::check_master_name(o.name));
    if (const fs::path key = fs::path(o.directory) / "cluster.key";
        entries_of(o.directory) == std::vector{key})
        return failed_precondition(key.string() + " exists, but no node does; move it elsewhere");
    for (const char* name : kOwnFiles)
        if (std::error_code ignored; fs::exists(o.directory + "/" + name, ignored))
            return failed_precondition(fmt::format(
                "{}/{} exists: this host is already a control-plane node; run coxctl leave to "
                "remove it from its cluster, with --force if its setup was interrupted",
                o.directory, name));
    if (!data_entries(o.state + "/data").empty())
        return failed_precondition(
            fmt::format("{}/data is not empty: it contains the data of an earlier control-plane "
                        "node; move it away if it is no longer needed",
                        o.state));
    if (o.address.empty()) {
        const auto found = towards.empty() ? own_address() : address_towards(towards);
        if (!found)
            return base::invalid_argument(
                "--address is required: this host has only loopback addresses");
        o.address = *found;
    }
    TRY_VOID(in_context(hosts::check_host(o.address), "--address"));
    if (!may_be_own(o.address))
        return base::invalid_argument("--address " + o.address + " is not an address of this host");
    const std::string host = listen_address(o.address);
    if (!o.replaces_api_server) TRY_VOID(check_port(host, o.api_port, "--api-port"));
    TRY_VOID(check_port(host, o.client_port, "--client-port"));
    TRY_VOID(check_port(host, o.peer_port, "--peer-port"));
    return MasterHost(std::move(o));
}

base::Result<MasterHost> MasterHost::open(const std::string& directory) {
    HostOptions o;
    TRY(o.directory, absolute_path(directory, "--dir"));
    auto text = base::read_file(directory + "/config.yaml");
    if (!text) {
        if (text.error().code != base::Code::kNotFound) return text.error();
        return base::not_found(directory +
                               " does not contain a control-plane node's configuration; run coxctl "
                               "init or coxctl join first");
    }
    const std::string file = directory + "/config.yaml";
    ConfigReader reader;
    TRY_VOID(read_identity(*text, file, reader));
    const Config& config = reader.config;
    std::vector required{"name", "data-dir", "advertise-peer", "advertise-client"};
    if (separate_role(directory) != "store") required.push_back("listen-api");
    for (const char* key : required)
        if (!reader.given().contains(key))
            return base::data_loss(fmt::format("{}: the key {} is missing", file, key));
    const auto endpoint = [](const std::string& address) {
        return net::Endpoint::parse(address).value_or(net::Endpoint());
    };
    o.name = config.name;
    // The service can write this file, and root puts these into commands and units.
    TRY_VOID(in_context(hosts::check_master_name(o.name), file));
    TRY_VOID(check_storable_path(file + ": data-dir", config.store.data_dir));
    o.state = fs::path(config.store.data_dir).parent_path();
    const auto peer = endpoint(config.store.advertise_peer);
    o.address = peer.host;
    o.peer_port = peer.port;
    o.client_port = endpoint(config.store.advertise_client).port;
    const auto api = endpoint(reader.given().contains("listen-api") ? config.api.listen_api : "");
    o.api_port = api.port;
    if (is_everywhere(api.host)) o.api_wildcard = api.host;
    o.lifetimes = config.lifetimes;
    if (config.standby && config.arbiter)
        return base::invalid_argument(file + ": a node cannot be both a standby and an arbiter");
    if (!config.serves_api()) o.role = config.standby ? NodeRole::kStandby : NodeRole::kArbiter;
    o.joined_at = config.store.join;
    return MasterHost(std::move(o));
}

base::Result<Spec> MasterHost::settings() const {
    TRY(const std::string text, base::read_file(config_file()));
    TRY(Spec config, parse_spec(text, config_file()));
    TRY(Spec out, read_overrides(options_.directory));
    out.merge(config);
    return out;
}

base::Result<Config> MasterHost::config() const {
    ConfigReader reader;
    TRY_VOID(reader.add_config_file(config_file()));
    TRY_VOID(reader.finish());
    return std::move(reader.config);
}

base::Status MasterHost::check_listen_address() const {
    TRY(const Config values, config());
    const auto peer = net::Endpoint::parse(values.store.listen_peer);
    if (!peer || may_be_own(peer->host)) return {};
    return base::invalid_argument(
        fmt::format("{}: this host does not have the address {} of listen-peer. Correct the file, "
                    "or run coxctl start --address NEW",
                    config_file(), peer->host));
}

std::vector<std::string> MasterHost::stores() const {
    std::vector<std::string> out = is_standby() ? known_voters() : std::vector<std::string>();
    out.insert(out.begin(), client_url());
    return out;
}

std::vector<std::string> MasterHost::known_voters() const {
    const auto peers = read_known_peers(files_.path(kKnownPeersFile));
    return peers ? peers->client_urls : options_.joined_at;
}

std::string MasterHost::url(std::uint16_t port) const {
    return "https://" + net::Endpoint{options_.address, port}.to_string();
}

net::TlsFiles MasterHost::tls() const {
    return {.ca = files_.authority(), .certificate = files_.master(), .key = files_.master()};
}

net::ClientTls MasterHost::api_tls() const {
    net::ClientTls out = tls().client();
    out.ca.file = files_.api_authority();
    return out;
}

base::Status MasterHost::check_serves_api() const {
    if (serves_api()) return {};
    return base::invalid_argument(
        fmt::format("this host is {}; run the command on a control-plane node",
                    is_standby() ? "a standby" : "an arbiter"));
}

hosts::HostIdentity MasterHost::identity(const hosts::Keyring& keyring) const {
    return {options_.name, {options_.address}, hosts::api_url(keyring, api_url())};
}

std::vector<std::pair<std::string, std::string>> MasterHost::address_lines() const {
    const std::string host = listen_address(options_.address);
    const auto at = [&](std::uint16_t port) {
        return api::json_quote(net::Endpoint{host, port}.to_string());
    };
    const std::string& wildcard = options_.api_wildcard;
    const net::Endpoint listen_api{wildcard.empty() ? host : wildcard, options_.api_port};
    std::vector<std::pair<std::string, std::string>> out{
        {"listen-peer", at(options_.peer_port)},
        {"advertise-peer", api::json_quote(peer_url())},
        {"listen-client", at(options_.client_port)},
        {"advertise-client", api::json_quote(client_url())},
        {"listen-api", api::json_quote(listen_api.to_string())}};
    if (!wildcard.empty() && !is_everywhere(host))
        out.emplace_back("advertise-address", api::json_quote(host));
    return out;
}

base::Status MasterHost::write_configuration(const hosts::Keyring& keyring,
                                             const std::string& how) const {
    TRY_VOID(base::make_directories(options_.directory, 0700));
    TRY_VOID(base::make_directories(options_.state, 0700));
    std::string text = fmt::format(
        "# Control-plane node configuration, created by coxctl. coxswain server --help lists the "
        "available keys.\n"
        "name: {}\n"
        "host-dir: {}\n"
        "data-dir: {}\n",
        api::json_quote(options_.name), api::json_quote(options_.directory),
        api::json_quote(data_dir()));
    for (const auto& [flag, value] : address_lines())
        if (!has_key(how, flag)) text += flag + ": " + value + "\n";
    text += how;
    TRY(const Spec spec, spec_from_lines(keyring.settings));
    TRY_VOID(install_spec_files(spec, options_.directory));
    Spec shared = resolve_spec(spec, {options_.directory, options_.state, keyring.is_adopted});
    // Earlier releases accepted these in --set, and ignored them.
    std::erase_if(shared, [](const auto& entry) { return is_per_host(entry.first); });
    text += spec_text(shared);
    // The `coxctl leave` of an earlier release does not know it.
    ::unlink(files_.path(kAppliedFile).c_str());
    return base::write_file_atomic(config_file(), text, 0600);
}

base::Status MasterHost::write(const hosts::Keyring& keyring, const std::string& cluster_key,
                               const std::string& how) const {
    TRY_VOID(write_configuration(keyring, how));
    TRY_VOID(files_.write_cluster_key(cluster_key));
    TRY(const std::string sealed, hosts::seal_keyring(keyring, cluster_key));
    TRY_VOID(files_.write_keyring(sealed));
    TRY(const hosts::Lifetimes lives, lifetimes_in(keyring.settings));
    const auto written = files_.refresh(keyring, identity(keyring), lives, hosts::Clock::now());
    return written ? base::Status() : written.error();
}

// Its operator may have written more into it: everything else stays as it is.
base::Status MasterHost::set_lines(
    const std::vector<std::pair<std::string, std::string>>& lines) const {
    // Or the end of a trial would undo these lines.
    TRY_VOID(ConfigTrial(options_.directory).revert("the node's role or address has changed"));
    TRY_VOID(ConfigTrial(options_.directory).confirm());  // it was no failure
    TRY(const std::string before, base::read_file(config_file()));
    std::string text;
    for (const std::string& line : lines_of(before)) {
        const auto set = std::ranges::find_if(
            lines, [&](const auto& l) { return line.starts_with(l.first + ":"); });
        if (set == lines.end())
            text += line + "\n";
        else if (!set->second.empty())
            text += set->first + ": " + set->second + "\n";
    }
    return base::write_file_atomic(config_file(), text, 0600);
}

base::Status MasterHost::set_address(const std::string& address) {
    options_.address = address;
    TRY_VOID(set_lines(address_lines()));
    TRY(const hosts::Keyring keyring, files_.open_keyring());
    const auto written =
        files_.refresh(keyring, identity(keyring), options_.lifetimes, hosts::Clock::now(), true);
    return written ? base::Status() : written.error();
}

base::Status MasterHost::become_server() {
    options_.role = NodeRole::kServer;
    return set_lines({{"standby", ""}, {"arbiter", ""}});
}

base::Status MasterHost::forget() const {
    std::error_code ignored;
    if (files_.api_authority() != files_.authority())
        for (const auto& [flag, file] : files_.adopted_settings())
            fs::remove(file, ignored);
    for (const auto& entry : fs::directory_iterator(options_.directory, ignored))
        if (entry.path().filename().string().starts_with("cluster.key.before-"))
            fs::remove(entry.path(), ignored);
    remove_unused_spec_files(options_.directory, "");
    for (const char* name : {kAppliedFile, kPodTunnelSocket, kLastErrorFile})
        fs::remove(files_.path(name), ignored);
    for (const char* name : kOwnFiles) {
        std::error_code ec;
        fs::remove(files_.path(name), ec);
        if (ec) return base::unavailable("remove " + files_.path(name) + ": " + ec.message());
    }
    TRY_VOID(remove_host_record(options_.directory));
    // Others' files stay.
    (void)::rmdir(options_.state.c_str());
    (void)::rmdir(options_.directory.c_str());
    return {};
}

base::Status MasterHost::forget(const std::string& directory) {
    return MasterHost({.directory = directory, .state = directory + "/state"}).forget();
}

base::Status MasterHost::discard(const std::string& directory, const std::string& state) {
    const MasterHost host({.directory = directory, .state = state});
    for (const fs::path& entry : data_entries(host.data_dir()))
        TRY_VOID(remove_tree(entry));
    (void)::rmdir(host.data_dir().c_str());
    return host.forget();
}

base::Result<MasterHost> MasterHost::open_for_removal(const std::string& directory) {
    auto host = open(directory);
    std::error_code ec;
    if (host || !fs::is_regular_file(directory + "/keyring", ec)) return host;
    TRY(const std::string path, absolute_path(directory, "--dir"));
    const std::string state = path == kHostDirectory ? kState : path + "/state";
    // Only that file names another data directory, or the unit of another instance.
    if (!fs::exists(state + "/data/identity", ec) || (has_systemd() && path != kHostDirectory))
        return failed_precondition(
            path + "/config.yaml is missing or invalid; copy it from another node, " +
            "and correct its name, data-dir and addresses");
    return MasterHost({.directory = path, .state = state, .name = "this host"});
}

base::Status MasterHost::remove() const {
    TRY_VOID(set_vip_service(false));
    TRY_VOID(stop());
    std::error_code ec;
    (void)remove_tree(vip_directory());
    if (has_systemd())
        for (const auto& file : {unit_file(), drop_in_file(), unit_file() + ".d"})
            fs::remove(file, ec);
    fs::remove(daemon().log(), ec);
    daemon().forget();
    fs::remove(files_.path(kJoining), ec);  // discard() keeps it for the next attempt
    return discard(options_.directory, options_.state);
}

}  // namespace tools
