#include "hosts/balancer/vip.h"

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>

#include "base/bytes.h"
#include "base/file.h"
#include "base/sha256.h"
#include "hosts/balancer/backends.h"
#include "hosts/balancer/haproxy.h"
#include "hosts/balancer/syntax_check.h"
#include "hosts/keys/api_names.h"
#include "hosts/node/config_check.h"
#include "hosts/node/rivals.h"
#include "hosts/system/http_call.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/own_address.h"
#include "hosts/system/process_probes.h"
#include "hosts/system/progress.h"
#include "hosts/system/shell.h"

namespace tools {

namespace {

// HAProxy's health endpoint returns the digest of the configuration that it runs.
constexpr const char* kDigestUrl = "http://127.0.0.1:6444/digest";
constexpr const char* kDigestCondition = " if { path /digest }\n";
constexpr const char* kHeartbeat = "/run/coxswain-vip.heartbeat";

// The interface in whose subnet `vip` lies.
base::Result<std::string> interface_for(const std::string& vip) {
    TRY(const auto addresses, interface_addresses());
    for (const auto& [interface, own, mask, flags] : addresses) {
        bool matches = own != vip && own.size() == vip.size() && mask.size() == vip.size();
        bool is_network = true, is_broadcast = true;
        for (std::size_t i = 0; matches && i < vip.size(); ++i) {
            matches = ((own[i] ^ vip[i]) & mask[i]) == 0;
            is_network = is_network && std::uint8_t(vip[i] & ~mask[i]) == 0;
            is_broadcast = is_broadcast && std::uint8_t(vip[i] | mask[i]) == 0xff;
        }
        if (matches && !is_network && !is_broadcast)
            return interface.substr(0, interface.find(':'));
    }
    return base::invalid_argument(kVipOffLink);
}

struct VipSetup {
    KeepalivedOptions vrrp;
    std::string haproxy;  // the programs' paths
    std::string keepalived;
};

base::Result<std::string> vip_bytes(const std::string& vip) {
    if (std::string bytes = ip_bytes(vip); !bytes.empty()) return bytes;
    return base::invalid_argument("expected an IP address without a prefix length");
}

base::Result<VipSetup> vip_setup(const Config& config) {
    const std::string& vip = config.store.vip;
    TRY(const std::string bytes, vip_bytes(vip));
    TRY(const auto api, net::Endpoint::parse(config.api.listen_api));
    if (is_everywhere(api.host) || hosts::canonical_ip(api.host) == hosts::canonical_ip(vip))
        return base::invalid_argument(
            "the API server must listen on one other IP address (--address, listen-api)");
    VipSetup out;
    out.vrrp.address = fmt::format("{}/{}", vip, 8 * bytes.size());
    TRY(out.vrrp.interface, interface_for(bytes));
    out.vrrp.router_id = config.store.vip_router_id;
    if (out.vrrp.router_id == 0) out.vrrp.router_id = std::max<int>(1, std::uint8_t(bytes.back()));
    out.vrrp.on_arrival = shell_word(coxctl_program()) + " wake-clients";
    out.vrrp.heartbeat = kHeartbeat;
    TRY(out.haproxy, system_program("haproxy"));
    TRY(out.keepalived, system_program("keepalived"));
    return out;
}

// HAProxy or keepalived, with the file that it reads.
class BalancerDaemon : public SupervisedDaemon {
  public:
    BalancerDaemon(const std::string& name, const std::string& parent, int reload_signal)
        : SupervisedDaemon(name, parent + "/" + name), reload_signal_(reload_signal) {}

    // Replaces the file and reloads the program, unless `check` rejects `config`.
    base::Status configure(const std::string& config, const SyntaxCheck& check) {
        // The operator may install another release of the program at any time.
        constexpr int kCallsPerCheck = 10;
        const std::string file = path("config"), directory = fs::path(file).parent_path();
        TRY_VOID(base::make_directories(directory, 0700));
        if (base::read_file(file).value_or("") == config) return {};
        if (config != checked_ || ++calls_since_check_ == kCallsPerCheck) {
            verdict_ = check_syntax(check, config, directory);
            checked_ = config;
            calls_since_check_ = 0;
        }
        TRY_VOID(verdict_);
        say("updating {}", file);
        TRY_VOID(base::write_file_atomic(file, config, 0600));
        reload();
        reset_backoff();
        return {};
    }

    void reload() const { send(reload_signal_); }

    // Starts the program as necessary, if it has a file. An error if it was not running.
    base::Status run(std::vector<std::string> command) {
        const std::string file = path("config");
        const bool was_running = pid() != 0;
        // keepalived rejects an executable file.
        if (!was_running && ::chmod(file.c_str(), 0600) != 0 && errno == ENOENT)
            return base::errno_error(errno, file);
        command.insert(command.end(), {"-f", file});
        TRY_VOID(keep_running({std::move(command)}));
        if (was_running) return {};
        if (!keeps_exiting())
            return base::unavailable(name() + " is not running yet; see " + log());
        return base::unavailable(
            fmt::format("{} keeps exiting: {}", name(), with_port_holders(exit_line(log_tail()))));
    }

  private:
    int reload_signal_;
    std::string checked_;  // the configuration to which `verdict_` applies
    base::Status verdict_;
    int calls_since_check_ = 0;
};

// `backends` is as add_backends() leaves it, and `api` is this node's own API server.
std::string vip_haproxy_text(HaproxyOptions backends, const Config& config,
                             const net::Endpoint& api) {
    HaproxyOptions options = std::move(backends);
    options.bind = net::Endpoint{config.store.vip, api.port}.to_string();
    options.patience = config.store.vip_patience;
    options.user = default_haproxy_user();
    options.source = hosts::canonical_ip(api.host);
    for (const auto& [name, address] : options.masters)
        options.balancers.push_back({name, address.substr(0, address.rfind(':'))});
    std::string text = haproxy_config(options);
    return text.insert(text.rfind("    http-request return status 503"),
                       "    http-request return content-type text/plain string " +
                           base::hex_encode(base::sha256(text)) + kDigestCondition);
}

base::Result<std::string> vip_haproxy_config(const MasterHost& host, const Config& config) {
    TRY(const auto api, net::Endpoint::parse(host.api_url()));
    HaproxyOptions backends;
    TRY_VOID(add_backends(host, base::Millis(500), &backends));
    if (std::ranges::count(backends.masters, host.name(), &NamedHost::name) == 0)
        return base::unavailable("this node is not a voting member");
    return vip_haproxy_text(std::move(backends), config, api);
}

// The membership may not exist yet, so the files are those of a cluster with only this node.
base::Status check_vip_programs(const Config& config, const std::string& scratch) {
    TRY(const VipSetup setup, vip_setup(config));
    TRY(const auto api, net::Endpoint::parse(config.api.listen_api));
    const std::string name = "this-node";
    const HaproxyOptions backends{.masters = {{name, api.to_string()}},
                                  .cluster = "0",
                                  .with_keepalived = true,
                                  .proxy_protocol_port = config.api.proxy_protocol_port};
    TRY_VOID(check_syntax(haproxy_check(setup.haproxy, name),
                          vip_haproxy_text(backends, config, api), scratch));
    return check_syntax(keepalived_check(setup.keepalived), keepalived_config(setup.vrrp), scratch);
}

// HAProxy and keepalived keep running, so the VIP stays where it is.
void execute_upgraded_program(const std::string& directory, const std::string& files) {
    const fs::path program = coxctl_program();
    std::error_code ec;
    if (!fs::read_symlink("/proc/self/exe", ec).string().ends_with(" (deleted)")) return;
    ::execl(program.c_str(), program.c_str(), "vip", "--dir", directory.c_str(), "--files",
            files.c_str(), nullptr);
}

class VipService {
  public:
    explicit VipService(const std::string& directory)
        : haproxy_("haproxy", directory, SIGUSR2), keepalived_("keepalived", directory, SIGHUP) {}

    base::Status update(const std::string& host_directory) {
        TRY(const MasterHost host, MasterHost::open(host_directory));
        TRY(const Config settings, host.config());
        if (settings.store.vip.empty() || replaced_by(host.data_dir()) ||
            std::ranges::any_of(read_rivals(host.data_dir()), &Rival::keeps_vip))
            return stop();
        TRY(const VipSetup setup, vip_setup(settings));
        auto config = vip_haproxy_config(host, settings);
        if (auto last = base::read_file(haproxy_.path("config")); last && !config)
            config = std::move(last);
        if (!config) return config.error();
        // A program that rejects its new file keeps running, and is restarted, with the old one.
        const base::Status haproxy_file =
            haproxy_.configure(*config, haproxy_check(setup.haproxy, host.name()));
        const base::Status keepalived_file = keepalived_.configure(
            keepalived_config(setup.vrrp), keepalived_check(setup.keepalived));
        const base::Status running = run(setup, host.name());
        TRY_VOID(haproxy_file);
        TRY_VOID(keepalived_file);
        TRY_VOID(running);
        return confirm_loaded(*config);
    }

    // keepalived first, so that the VIP moves while HAProxy still serves.
    base::Status stop() const {
        TRY_VOID(keepalived_.stop(SIGTERM));
        TRY_VOID(haproxy_.stop(SIGTERM));
        return {};
    }

  private:
    base::Status run(const VipSetup& setup, const std::string& node) {
        TRY_VOID(haproxy_.run({setup.haproxy, "-W", "-db", "-L", node}));
        TRY_VOID(keepalived_.run({setup.keepalived, "--dont-fork", "--log-console", "--no-syslog",
                                  "--vrrp", "--pid", "/run/coxswain-keepalived.pid", "--vrrp_pid",
                                  "/run/coxswain-vrrp.pid"}));
        return end_hung_process();
    }

    // keepalived checks HAProxy every second, so a heartbeat proves that both work. Counting calls
    // instead of time keeps a paused host from looking like a hang.
    base::Status end_hung_process() {
        constexpr int kReportAfter = 5, kKillAfter = 15;
        silent_calls_ = ::unlink(kHeartbeat) == 0 ? 0 : silent_calls_ + 1;
        if (silent_calls_ < kReportAfter) return {};
        const Daemon& hung =
            http_call(kDigestUrl, std::nullopt, base::Millis(500)) ? keepalived_ : haproxy_;
        if (silent_calls_ % kKillAfter == 0) hung.send(SIGKILL, /*to_group=*/true);
        return base::unavailable(hung.name() + " does not respond; see " + hung.log());
    }

    // HAProxy loses a signal that arrives while it starts or reloads.
    base::Status confirm_loaded(const std::string& config) {
        if (config == loaded_ || config.find(kDigestCondition) == config.npos) return {};
        const auto digest = http_call(kDigestUrl, std::nullopt, base::Millis(500));
        if (digest &&
            config.find(" " + std::string(digest->text()) + kDigestCondition) != config.npos) {
            loaded_ = config;
            misses_ = 0;
            return {};
        }
        loaded_.clear();
        constexpr int kPatience = 5;  // calls
        if (++misses_ < kPatience) return {};
        if (misses_ % kPatience == 0) haproxy_.reload();
        return base::unavailable("HAProxy has not loaded " + haproxy_.path("config"));
    }

    std::string loaded_;
    int misses_ = 0;
    int silent_calls_ = 0;
    BalancerDaemon haproxy_;
    BalancerDaemon keepalived_;
};

}  // namespace

base::Status check_vip(const Config& config, const std::string& scratch) {
    const std::string& vip = config.store.vip;
    if (vip.empty() || !config.serves_api()) return {};
    return in_context(check_vip_programs(config, scratch), "--vip " + vip);
}

bool is_on_link(const std::string& vip) {
    return interface_for(ip_bytes(vip)).has_value();
}

base::Status check_vip_is_free(const std::string& vip) {
    TRY(const std::string bytes, vip_bytes(vip));
    TRY(const std::string interface, interface_for(bytes));
    TRY(const auto is_claimed, in_context(is_claimed_on_link(interface, bytes), "--vip " + vip));
    if (!is_claimed) return {};
    return base::invalid_argument("--vip " + vip + ": another host already uses it");
}

base::Status serve_vip(const std::string& directory, std::string files) {
    TRY(const MasterHost host, MasterHost::open(directory));
    TRY_VOID(host.check_serves_api());
    if (files.empty()) files = host.vip_directory();
    const std::string status = files + "/status";
    TRY_VOID(base::make_directories(files, 0700));
    TRY(const auto only_one, base::PlaceInUse::claim(files));
    note_interruptions({SIGTERM, SIGINT});
    VipService service(files);
    std::error_code ignored;
    while (g_is_interrupted == 0) {
        while (::waitpid(-1, nullptr, WNOHANG) > 0) {
        }
        execute_upgraded_program(directory, files);
        const base::Status done = service.update(directory);
        const std::string problem = done ? "" : done.error().message;
        if (const auto last = base::read_file(status); !last || *last != problem) {
            say("{}", done ? "HAProxy and keepalived are up to date" : problem);
            (void)base::write_file_atomic(status, problem, 0600);
        }
        fs::last_write_time(status, fs::file_time_type::clock::now(), ignored);
        ::sleep(1);  // a signal ends it
    }
    fs::remove(status, ignored);
    return service.stop();
}

std::string vip_problem(const MasterHost& host) {
    const std::string status = host.vip_directory() + "/status";
    std::error_code ec;
    const auto updated = fs::last_write_time(status, ec);
    if (ec || updated < fs::file_time_type::clock::now() - std::chrono::seconds(10))
        return kVipStopped;
    return base::read_file(status).value_or("cannot read " + status);
}

}  // namespace tools
