#include "hosts/lifecycle/master_host.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <thread>
#include <utility>

#include "api/codec/quote.h"
#include "base/file.h"
#include "base/program.h"
#include "hosts/api_names.h"
#include "hosts/fence.h"
#include "hosts/join.h"
#include "hosts/lifecycle/config_check.h"
#include "hosts/lifecycle/config_lines.h"
#include "hosts/lifecycle/http_call.h"
#include "hosts/lifecycle/own_address.h"
#include "hosts/lifecycle/remove_tree.h"
#include "hosts/lifecycle/settings.h"
#include "hosts/lifecycle/spec/convergence.h"
#include "hosts/lifecycle/spec/trial.h"
#include "hosts/lifecycle/systemd_unit.h"
#include "hosts/lifecycle/vip.h"
#include "kvstore/admin/known_peers.h"

namespace tools {

namespace fs = std::filesystem;

namespace {

constexpr const char* kState = "/var/lib/coxswain";
constexpr const char* kUnits = "/etc/systemd/system/";
constexpr base::Millis kCallTimeout{3000};

base::Status run_in_shell(const std::string& command) {
    const int code = std::system(command.c_str());
    if (code == 0) return {};
    return base::unavailable("\"" + command + "\" failed");
}

base::Error refused(std::string text) {
    return {base::Code::kFailedPrecondition, std::move(text)};
}

// The same from every working directory. A control character could not be put into a unit file.
base::Result<std::string> absolute_path(const std::string& path, const char* flag) {
    TRY_VOID(check_storable_path(flag, path));
    return fs::absolute(path).string();
}

// The one that was installed with the programs, by a package or by meson install, and that systemd
// finds: it looks below these two only.
bool has_installed_unit() {
    const fs::path prefix = fs::path(server_program()).parent_path().parent_path();
    std::error_code ignored;
    return (prefix == "/usr" || prefix == "/usr/local") &&
           fs::exists(prefix / "lib/systemd/system/coxswain.service", ignored);
}

base::Status check_port(const std::string& host, std::uint16_t port, const char* flag) {
    if (can_listen(host, port)) return {};
    return refused(fmt::format(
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
    std::vector<fs::path> out;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(directory, ec))
        if (entry.path().filename() != "lost+found") out.push_back(entry.path());
    return out;
}

// What a configuration says of them.
base::Result<hosts::Lifetimes> lifetimes_in(const Settings& config) {
    return hosts::parse_lifetimes(
        config.text("certificate-lifetime", hosts::kDefaultCertificateLifetime),
        config.text("authority-lifetime", hosts::kDefaultAuthorityLifetime));
}

base::Result<hosts::Lifetimes> lifetimes_in(const std::vector<std::string>& settings) {
    std::string lines;
    for (const auto& line : settings)
        lines += line + "\n";
    TRY(const Settings config, parse_settings(lines, "--set"));
    return lifetimes_in(config);
}

}  // namespace

bool has_systemd() {
    std::error_code ignored;
    return fs::is_directory("/run/systemd/system", ignored);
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
    for (const char* name : kOwnFiles)
        if (std::error_code ignored; fs::exists(o.directory + "/" + name, ignored))
            return refused(fmt::format(
                "{}/{} exists: this host is already a control-plane node; run coxctl leave to "
                "remove it from its cluster, with --force if its setup was interrupted",
                o.directory, name));
    if (!data_entries(o.state + "/data").empty())
        return refused(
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
    if (auto valid = hosts::check_host(o.address); !valid)
        return valid.error().with_context("--address");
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
    TRY(const Settings config, parse_settings(*text, file));
    for (const char* key : {"name", "data-dir", "advertise-peer", "advertise-client", "listen-api"})
        if (config.list(key).empty())
            return base::data_loss(fmt::format("{}: the key {} is missing", file, key));
    const auto endpoint = [&](const char* key) {
        return net::Endpoint::parse(config.text(key)).value_or(net::Endpoint());
    };
    o.name = config.text("name");
    // The service can write this file, and root puts these into commands and units.
    if (auto valid = hosts::check_master_name(o.name); !valid)
        return valid.error().with_context(file);
    TRY_VOID(check_storable_path(file + ": data-dir", config.text("data-dir")));
    o.state = fs::path(config.text("data-dir")).parent_path();
    const auto peer = endpoint("advertise-peer");
    o.address = peer.host;
    o.peer_port = peer.port;
    o.client_port = endpoint("advertise-client").port;
    o.api_port = endpoint("listen-api").port;
    if (is_everywhere(endpoint("listen-api").host)) o.api_wildcard = endpoint("listen-api").host;
    TRY(o.lifetimes, lifetimes_in(config));
    if (config.is_true("standby")) o.follows = config.list("join");
    return MasterHost(std::move(o));
}

base::Result<Spec> MasterHost::settings() const {
    TRY(const std::string text, base::read_file(config_file()));
    TRY(Spec config, parse_spec(text, config_file()));
    TRY(Spec out, read_overrides(options_.directory));
    out.merge(config);
    return out;
}

std::vector<std::string> MasterHost::stores() const {
    std::vector<std::string> out = options_.follows.value_or(std::vector<std::string>());
    out.insert(out.begin(), client_url());
    return out;
}

std::string MasterHost::url(std::uint16_t port) const {
    return "https://" + net::Endpoint{options_.address, port}.to_string();
}

net::TlsFiles MasterHost::tls() const {
    net::TlsFiles out;
    out.ca = files_.authority();
    out.certificate = out.key = files_.master();
    return out;
}

net::ClientTls MasterHost::api_tls() const {
    net::ClientTls out = tls().client();
    out.ca.file = files_.api_authority();
    return out;
}

base::Status MasterHost::check_not_standby() const {
    if (!is_standby()) return {};
    return base::invalid_argument(
        "this host is a standby; run the command on a control-plane node");
}

hosts::HostIdentity MasterHost::identity(const hosts::Keyring& keyring) const {
    hosts::HostIdentity out;
    out.name = options_.name;
    out.addresses = {options_.address};
    out.api_url = hosts::api_url(keyring, api_url());
    return out;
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
    for (std::size_t at = 0; at < before.size();) {
        const auto end = std::min(before.find('\n', at), before.size() - 1) + 1;
        const std::string line = before.substr(at, end - at);
        at = end;
        const auto set = std::ranges::find_if(
            lines, [&](const auto& l) { return line.starts_with(l.first + ":"); });
        if (set == lines.end())
            text += line;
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

base::Status MasterHost::end_standby() {
    options_.follows.reset();
    return set_lines({{"standby", ""}});
}

std::string MasterHost::unit() const {
    return options_.directory == kHostDirectory ? "coxswain" : "coxswain-" + options_.name;
}

std::string MasterHost::unit_file() const {
    return kUnits + unit() + ".service";
}

bool MasterHost::has_own_unit() const {
    return options_.directory != kHostDirectory || !has_installed_unit();
}

std::string MasterHost::describe_start() const {
    if (has_systemd() && !has_own_unit()) return fmt::format("enable and start {}", unit());
    if (has_systemd()) return fmt::format("write {}, and start {}", unit_file(), unit());
    return fmt::format("start coxswain server --config {} (systemd is not available)",
                       config_file());
}

// A unit in /etc goes before the installed one: what coxctl wrote when the programs were elsewhere
// would start those. An administrator's own stays.
base::Status MasterHost::write_unit(const std::string& program) const {
    if (has_own_unit())
        return base::write_file_atomic(unit_file(), systemd_unit(program, config_file()));
    const auto text = base::read_file(unit_file());
    if (!text || unit_runs(*text, program)) return {};
    // What starts it with the host leads to that file.
    TRY_VOID(run_in_shell("systemctl disable --quiet " + unit()));
    std::error_code ec;
    fs::remove(unit_file(), ec);
    return ec ? base::unavailable("remove " + unit_file() + ": " + ec.message()) : base::Status();
}

base::Status MasterHost::write_drop_in() const {
    TRY(const Spec config, settings());
    const std::string data = setting_of(config, "data-dir");
    std::error_code ec;
    // Only root writes these.
    std::string granted;
    for (const auto& entry : fs::directory_iterator(unit_file() + ".d", ec))
        granted += base::read_file(entry.path()).value_or("") + "\n";
    std::vector<std::string> directories{options_.directory};
    for (const std::string& path :
         {options_.state, data, setting_of(config, "snapshot-dir"),
          fs::path(setting_of(config, "audit-log-path")).parent_path().string()}) {
        if (!path.starts_with('/')) continue;
        if (is_granted(path, granted)) {
            directories.push_back(path);
            continue;
        }
        // Or the service could redirect a symbolic link afterwards.
        directories.push_back(fs::weakly_canonical(path, ec));
        if (ec) return base::errno_error(ec.value(), path);
        // Without a drop-in, no sandboxed service has run yet.
        const auto allowed = granted.empty()
                                 ? check_storable_path("a directory", directories.back())
                                 : check_writable_grant(directories.back(), granted);
        if (!allowed) return allowed.error().with_context(config_file());
    }
    // systemd can only open up what exists.
    for (const auto& directory : directories)
        TRY_VOID(base::make_directories(directory, 0700));
    TRY_VOID(base::make_directories(unit_file() + ".d"));
    // The VIP's service runs what it finds there, with more privileges than the server has.
    TRY_VOID(base::make_directories(vip_directory(*this), 0700));
    return base::write_file_atomic(
        drop_in_file(), paths_drop_in(data, directories, vip_directory(*this)));
}

// The server rejects a repeated key. Two kinds are not the operator's to fix: those that an earlier
// release has run with, and those that its `init --set` put into the keyring.
base::Status MasterHost::drop_shadowed_settings() const {
    TRY(const hosts::Keyring keyring, files_.open_keyring());
    const bool is_upgrade = !base::read_file(files_.kubelet_client());
    return comment_out_repeated_keys(config_file(), [&](const std::string& line) {
        return is_upgrade || std::ranges::count(keyring.settings, line) > 0;
    });
}

base::Status MasterHost::configure_service(const std::string& data) const {
    TRY_VOID(drop_shadowed_settings());
    TRY_VOID(check_config(config_file(), data));
    if (!has_systemd()) return {};
    // Replacing the unit of other programs disables the service; start() enables it again.
    if (has_own_unit()) TRY_VOID(write_unit(server_program()));
    TRY_VOID(write_drop_in());
    return run_in_shell("systemctl daemon-reload");
}

bool MasterHost::runs() const {
    if (!has_systemd()) return daemon().pid() != 0;
    // It is activating until the API server is ready.
    return bool(run_in_shell("systemctl is-active " + unit() + " | grep -qxE 'active|activating'"));
}

bool MasterHost::starts_at_boot(bool with_vip) const {
    const auto is_enabled = [this](const char* suffix) {
        std::error_code ignored;
        return fs::is_symlink(fmt::format("{}multi-user.target.wants/{}{}", kUnits, unit(), suffix),
                              ignored);
    };
    return !has_systemd() || (is_enabled(".service") && (!with_vip || is_enabled("-vip.service")));
}

base::Status MasterHost::restart() const {
    // First: a member that could not start again keeps running.
    TRY_VOID(configure_service(kRunningDatastore));
    if (!has_systemd() || (!has_own_unit() && fs::exists(unit_file()))) {
        TRY_VOID(stop());
        return start();
    }
    // Whether it starts with the host stays as it is.
    TRY_VOID(run_in_shell("systemctl stop " + unit()));
    return run_in_shell("systemctl start --no-block " + unit());
}

base::Status MasterHost::restart_with(const std::string& config) const {
    TRY_VOID(has_systemd() ? run_in_shell("systemctl stop " + unit()) : stop());
    TRY_VOID(base::write_file_atomic(config_file(), config, 0600));
    if (has_systemd()) return run_in_shell("systemctl start --no-block " + unit());
    return daemon().start({server_program(), "server", "--config", config_file()});
}

base::Status MasterHost::set_vip_service(bool is_wanted) const {
    const std::string coxctl = fs::path(server_program()).replace_filename("coxctl");
    if (is_wanted) TRY_VOID(base::make_directories(vip_directory(*this), 0700));
    if (has_systemd()) {
        const std::string name = unit() + "-vip.service", file = kUnits + name;
        if (is_wanted) {
            TRY_VOID(base::write_file_atomic(file, vip_unit(coxctl, options_.directory, vip_directory(*this))));
            return run_in_shell("systemctl enable --quiet --now " + name);
        }
        if (::access(file.c_str(), F_OK) != 0) return {};
        TRY_VOID(run_in_shell("systemctl disable --quiet --now " + name));
        return ::unlink(file.c_str()) == 0 ? base::Status() : base::errno_error(errno, file);
    }
    const Daemon service("coxctl vip", vip_directory(*this));
    if (!is_wanted) {
        TRY_VOID(service.stop(SIGTERM));
        return release_vip(*this);
    }
    if (service.pid() != 0) return {};
    return service.start({coxctl, "vip", "--dir", options_.directory});
}

base::Status MasterHost::start() const {
    TRY_VOID(start_server());
    TRY(const std::string text, base::read_file(config_file()));
    TRY(const Settings config, parse_settings(text, config_file()));
    return set_vip_service(!is_standby() && !config.text("vip").empty());
}

base::Status MasterHost::start_server() const {
    if (!has_systemd() && daemon().pid() != 0) return {};
    if (has_systemd() && !has_own_unit()) TRY_VOID(write_unit(server_program()));
    TRY_VOID(configure_service());
    if (!has_systemd())
        return daemon().start({server_program(), "server", "--config", config_file()});
    // Readiness may depend on what the caller does next, such as announcing a new address.
    return run_in_shell("systemctl enable --quiet --now --no-block " + unit());
}

base::Status MasterHost::stop() const {
    if (has_systemd()) return run_in_shell("systemctl disable --quiet --now " + unit());
    TRY(const bool ran, daemon().stop(SIGTERM));
    (void)ran;
    return {};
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
    for (const char* name : {kAppliedFile, kPodTunnelSocket})
        fs::remove(files_.path(name), ignored);
    for (const char* name : kOwnFiles) {
        std::error_code ec;
        fs::remove(files_.path(name), ec);
        if (ec) return base::unavailable("remove " + files_.path(name) + ": " + ec.message());
    }
    // Others' files stay.
    (void)::rmdir(options_.state.c_str());
    (void)::rmdir(options_.directory.c_str());
    return {};
}

base::Status MasterHost::forget(const std::string& directory) {
    return MasterHost({.directory = directory, .state = directory + "/state"}).forget();
}

base::Result<std::string> MasterHost::recent_log() const {
    base::Program::Options reader{{"tail", "-n", "5000", daemon().log()}};
    if (has_systemd()) reader.command = {"journalctl", "-n", "5000", "--unit", unit()};
    TRY(const auto program, base::Program::start(std::move(reader)));
    std::string text;
    char buffer[4096];
    for (ssize_t size = 0; (size = ::read(program->output(), buffer, sizeof buffer)) > 0;)
        text.append(buffer, std::size_t(size));
    TRY_VOID(program->wait());
    return text;
}

std::string MasterHost::last_words() const {
    if (has_systemd()) return "see journalctl -u " + unit() + " for the cause";
    const auto log = base::read_file(daemon().log());
    if (!log) return "there is no log file";
    constexpr int kLines = 3;
    std::string_view text = *log;
    std::string out;
    for (int i = 0; i < kLines && !text.empty(); ++i) {
        while (text.ends_with('\n'))
            text.remove_suffix(1);
        const auto begin = text.rfind('\n') + 1;  // 0: there is only one line
        out = std::string(text.substr(begin)) + (out.empty() ? "" : "\n  ") + out;
        text = text.substr(0, begin);
    }
    return "\n  " + out;
}

base::Status MasterHost::wait_ready(base::Millis timeout) const {
    // A first start creates about 250 objects, one after the other.
    constexpr int kFsyncs = 400;
    const auto began = std::chrono::steady_clock::now();
    (void)base::sync_directory(state());
    const auto until = began + timeout + kFsyncs * (std::chrono::steady_clock::now() - began);
    // A standby has no API, and its store is never ready for clients.
    const std::string health = is_standby() ? client_url() + "/livez" : api_url() + "/readyz";
    for (;;) {
        const auto ready =
            http_call(health, is_standby() ? tls().client() : api_tls(), kCallTimeout);
        if (ready && ready->status == 200) return {};
        if (!has_systemd() && daemon().pid() == 0)
            return base::unavailable("the control plane exited: " + last_words());
        if (std::chrono::steady_clock::now() > until)
            return base::unavailable(fmt::format(
                "the control plane is not ready: {}; {}",
                ready ? std::string(ready->text()) : ready.error().message, last_words()));
        std::this_thread::sleep_for(base::Millis(50));
    }
}

base::Result<MasterHost> MasterHost::open_for_removal(const std::string& directory) {
    auto host = open(directory);
    std::error_code ec;
    if (host || !fs::is_regular_file(directory + "/keyring", ec)) return host;
    TRY(const std::string path, absolute_path(directory, "--dir"));
    const std::string state = path == kHostDirectory ? kState : path + "/state";
    // Only that file names another data directory, or the unit of another instance.
    if (!fs::exists(state + "/data/identity", ec) || (has_systemd() && path != kHostDirectory))
        return refused(path + "/config.yaml is missing or invalid; copy it from another node, " +
                       "and correct its name, data-dir and addresses");
    return MasterHost({.directory = path, .state = state, .name = "this host"});
}

base::Status MasterHost::remove() const {
    TRY_VOID(set_vip_service(false));
    TRY_VOID(stop());
    std::error_code ec;
    (void)remove_tree(vip_directory(*this));
    if (has_systemd())
        for (const auto& file : {unit_file(), drop_in_file(), unit_file() + ".d"})
            fs::remove(file, ec);
    for (const fs::path& entry : data_entries(data_dir()))
        TRY_VOID(remove_tree(entry));
    fs::remove(data_dir(), ec);
    fs::remove(daemon().log(), ec);
    fs::remove(options_.state + "/pid", ec);
    return forget();
}

}  // namespace tools
