// MasterHost's process: its systemd units, or else its pid files.

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <thread>

#include "base/file.h"
#include "base/program.h"
#include "hosts/node/config_check.h"
#include "hosts/node/host_record.h"
#include "hosts/node/last_exit.h"
#include "hosts/node/lineage.h"
#include "hosts/node/master_host.h"
#include "hosts/node/systemd_unit.h"
#include "hosts/settings/config_lines.h"
#include "hosts/settings/migrations.h"
#include "hosts/settings/settings.h"
#include "hosts/system/http_call.h"

namespace tools {

namespace {

constexpr const char* kUnits = "/etc/systemd/system/";
constexpr base::Millis kCallTimeout{3000};

base::Status systemctl(std::vector<std::string> words) {
    words.insert(words.begin(), "systemctl");
    TRY(const auto run,
        base::run_program({.command = words, .input = "", .output = STDOUT_FILENO}));
    if (run.exit.is_success()) return {};
    return base::unavailable(fmt::format("\"{}\" failed", fmt::join(words, " ")));
}

// The one that was installed with the programs, by a package or by meson install, and that systemd
// finds: it looks below these two only.
bool has_installed_unit() {
    const fs::path prefix = fs::path(server_program()).parent_path().parent_path();
    std::error_code ignored;
    return (prefix == "/usr" || prefix == "/usr/local") &&
           fs::exists(prefix / "lib/systemd/system/coxswain.service", ignored);
}

}  // namespace

bool has_systemd() {
    std::error_code ignored;
    return fs::is_directory("/run/systemd/system", ignored);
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
    TRY_VOID(systemctl({"disable", "--quiet", unit()}));
    std::error_code ec;
    fs::remove(unit_file(), ec);
    return ec ? base::unavailable("remove " + unit_file() + ": " + ec.message()) : base::Status();
}

base::Status MasterHost::write_drop_in() const {
    TRY(const Config values, config());
    const std::string& data = values.store.data_dir;
    std::error_code ec;
    // Only root writes these.
    std::string granted;
    for (const auto& entry : fs::directory_iterator(unit_file() + ".d", ec))
        granted += base::read_file(entry.path()).value_or("") + "\n";
    std::vector<std::string> directories{options_.directory};
    for (const std::string& path : {options_.state, data, values.store.snapshot_dir,
                                    fs::path(values.api.audit.path).parent_path().string()}) {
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
    TRY_VOID(base::make_directories(vip_directory(), 0700));
    return base::write_file_atomic(drop_in_file(),
                                   paths_drop_in(data, directories, vip_directory()));
}

base::Status MasterHost::configure_service(const std::string& data) const {
    TRY_VOID(migrate_config_file(files_, config_file()));
    TRY_VOID(check_config(config_file(), data));
    if (!has_systemd()) return {};
    // Replacing the unit of other programs disables the service; start() enables it again.
    if (has_own_unit()) TRY_VOID(write_unit(server_program()));
    TRY_VOID(write_drop_in());
    return systemctl({"daemon-reload"});
}

bool MasterHost::runs() const {
    if (!has_systemd()) return daemon().pid() != 0;
    // It is activating until the API server is ready.
    const auto state = base::run_program({{"systemctl", "is-active", unit()}});
    return state && (state->output == "active\n" || state->output == "activating\n");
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
    TRY_VOID(check_listen_address());
    if (!has_systemd() || (!has_own_unit() && fs::exists(unit_file()))) {
        TRY_VOID(stop());
        return start();
    }
    // Whether it starts with the host stays as it is.
    TRY_VOID(systemctl({"stop", unit()}));
    return systemctl({"start", "--no-block", unit()});
}

base::Status MasterHost::restart_with(const std::string& config) const {
    TRY_VOID(has_systemd() ? systemctl({"stop", unit()}) : stop());
    TRY_VOID(base::write_file_atomic(config_file(), config, 0600));
    if (has_systemd()) return systemctl({"start", "--no-block", unit()});
    return daemon().start({server_program(), "server", "--config", config_file()});
}

base::Status MasterHost::set_vip_service(bool is_wanted) const {
    const std::string coxctl = coxctl_program();
    if (is_wanted) TRY_VOID(base::make_directories(vip_directory(), 0700));
    if (has_systemd()) {
        const std::string name = unit() + "-vip.service", file = kUnits + name;
        if (is_wanted) {
            TRY_VOID(base::write_file_atomic(
                file, vip_unit(coxctl, options_.directory, vip_directory())));
            return systemctl({"enable", "--quiet", "--now", name});
        }
        if (::access(file.c_str(), F_OK) != 0) return {};
        TRY_VOID(systemctl({"disable", "--quiet", "--now", name}));
        return ::unlink(file.c_str()) == 0 ? base::Status() : base::errno_error(errno, file);
    }
    const Daemon service("coxctl vip", vip_directory());
    if (!is_wanted) {
        TRY_VOID(service.stop(SIGTERM));
        // A killed service has left them behind. keepalived goes first, so that the VIP moves.
        for (const std::string name : {"keepalived", "haproxy"})
            TRY_VOID(Daemon(name, vip_directory() + "/" + name).stop(SIGTERM));
        return {};
    }
    if (service.pid() != 0) return {};
    return service.start({coxctl, "vip", "--dir", options_.directory});
}

base::Status MasterHost::start() const {
    TRY_VOID(check_not_replaced(data_dir()));
    // Without its data, it would found an empty cluster.
    if (const auto record = read_host_record(options_.directory);
        record && record->has_incomplete_files())
        return record->error();
    TRY_VOID(start_server());
    TRY(const Config values, config());
    return set_vip_service(serves_api() && !values.store.vip.empty());
}

base::Status MasterHost::start_server() const {
    if (!has_systemd() && daemon().pid() != 0) return {};
    if (has_systemd() && !has_own_unit()) TRY_VOID(write_unit(server_program()));
    TRY_VOID(configure_service());
    save_fatal_error(options_.directory, "");
    if (!has_systemd())
        return daemon().start({server_program(), "server", "--config", config_file()});
    // Readiness may depend on what the caller does next, such as announcing a new address.
    return systemctl({"enable", "--quiet", "--now", "--no-block", unit()});
}

base::Status MasterHost::stop() const {
    if (has_systemd()) return systemctl({"disable", "--quiet", "--now", unit()});
    TRY_VOID(daemon().stop(SIGTERM));
    return {};
}

base::Result<std::string> MasterHost::recent_log() const {
    base::Program::Options reader{{"tail", "-n", "5000", daemon().log()}};
    if (has_systemd()) reader.command = {"journalctl", "-n", "5000", "--unit", unit()};
    TRY(auto run, base::run_program(reader));
    if (run.exit.is_success()) return std::move(run.output);
    return base::unavailable(reader.command.front() + " " + run.exit.text());
}

std::string MasterHost::last_words() const {
    if (std::string error = last_fatal_error(*this); !error.empty()) return error;
    if (has_systemd()) return "see journalctl -u " + unit() + " for the cause";
    const auto log = base::read_file(daemon().log());
    if (!log) return "there is no log file";
    constexpr std::ptrdiff_t kLines = 3;
    std::vector<std::string> lines = lines_of(*log);
    std::erase(lines, "");
    const auto first = lines.end() - std::min(kLines, std::ssize(lines));
    return fmt::format("\n  {}", fmt::join(first, lines.end(), "\n  "));
}

base::Status MasterHost::wait_ready(base::Millis timeout) const {
    // A first start creates about 250 objects, one after the other.
    constexpr int kFsyncs = 400;
    const auto began = std::chrono::steady_clock::now();
    (void)base::sync_directory(state());
    const auto until = began + timeout + kFsyncs * (std::chrono::steady_clock::now() - began);
    // A standby has no API, and its store is never ready for clients.
    const std::string health = serves_api()   ? api_url() + "/readyz"
                               : is_standby() ? client_url() + "/livez"
                                              : client_url() + "/readyz/linearizable_read";
    for (;;) {
        const auto ready =
            http_call(health, serves_api() ? api_tls() : tls().client(), kCallTimeout);
        TRY_VOID(check_not_replaced(data_dir()));
        if (ready && ready->status == 200) return {};
        // systemd may not have begun the start yet, and repeats it after most errors.
        if ((!has_systemd() || !saved_fatal_error(options_.directory).empty()) && !runs())
            return base::unavailable("the control plane exited: " + last_words());
        if (std::chrono::steady_clock::now() > until)
            return base::unavailable(fmt::format(
                "the control plane is not ready: {}; {}",
                ready ? std::string(ready->text()) : ready.error().message, last_words()));
        std::this_thread::sleep_for(base::Millis(50));
    }
}

}  // namespace tools
