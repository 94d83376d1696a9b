#include "hosts/worker/supervisor.h"

#include <sys/stat.h>

#include "base/file.h"
#include "hosts/system/progress.h"

namespace tools {

namespace fs = std::filesystem;

namespace {

// By copying, because Daemon knows a process by its log file.
void rotate_log(const std::string& log) {
    constexpr std::uintmax_t kMaxLogBytes = 10 << 20;
    std::error_code ec;
    if (fs::file_size(log, ec) <= kMaxLogBytes || ec) return;
    fs::copy_file(log, log + ".1", fs::copy_options::overwrite_existing, ec);
    fs::resize_file(log, 0, ec);
}

// For the programs that one runs: containerd its shim, kube-proxy nft, and flanneld iptables.
std::string path_variable(const HostFacts& host) {
    std::string out = "PATH=";
    for (const char* name : {"containerd-shim-runc-v2", "nft", "iptables", "ip6tables"})
        if (host.programs.contains(name))
            out += fs::path(host.program(name)).parent_path().string() + ":";
    return out + "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
}

}  // namespace

std::string stamp_of(const fs::path& path) {
    std::string out;
    for (const fs::path& file : entries_of(path))
        if (std::error_code ec; !fs::is_directory(file, ec)) out += stamp_of(file);
    struct stat info {};
    if (::stat(path.c_str(), &info) != 0 || S_ISDIR(info.st_mode)) return out;
    return fmt::format("{} {} {} {}.{}\n", path.string(), info.st_ino, info.st_size,
                       info.st_mtim.tv_sec, info.st_mtim.tv_nsec);
}

base::Status update_file(const fs::path& path, const std::string& content) {
    if (const auto before = base::read_file(path); before && *before == content) return {};
    TRY_VOID(base::make_directories(path.parent_path()));
    return base::write_file_atomic(path, content, 0600);
}

base::Status Supervisor::keep_running(const ProgramPlan& plan, const HostFacts& host) {
    if (!host.programs.contains(plan.name))
        return base::not_found(plan.name + " is missing. Install the package coxswain-node.");
    const std::string directory = worker_file(plan.name);
    const Daemon daemon(plan.name, directory);
    rotate_log(daemon.log());
    std::string stamp = fmt::format("{}\n{}{}", fmt::join(plan.command, " "), plan.config,
                                    stamp_of(host.program(plan.name)));
    for (const std::string& input : plan.inputs)
        stamp += stamp_of(input);
    History& history = history_[plan.name];
    if (base::read_file(directory + "/stamp").value_or("") != stamp) {
        // First, so that a full disk stops nothing.
        TRY_VOID(update_file(directory + "/config", plan.config));
        TRY_VOID(update_file(directory + "/stamp", stamp));
        TRY_VOID(stop(plan.name));
        history = {};
    }
    const auto now = std::chrono::steady_clock::now();
    if (daemon.pid() != 0) {
        if (now > history.started + std::chrono::seconds(15)) history.exits = 0;
    } else {
        if (std::exchange(history.runs, false)) ++history.exits;
        if (now >= history.started + std::chrono::seconds(std::min(history.exits, 10))) {
            say("starting {}", plan.name);
            std::vector<std::string> command = plan.command;
            command.insert(command.begin(), {"env", path_variable(host)});
            TRY_VOID(daemon.start(std::move(command)));
            history.started = now;
            history.runs = true;
        }
    }
    if (history.exits < 2) return {};
    return base::unavailable(fmt::format("{} keeps exiting. Read {}.", plan.name, daemon.log()));
}

base::Status Supervisor::stop(const std::string& name) {
    TRY_VOID(Daemon(name, worker_file(name)).stop(SIGTERM));
    return {};
}

base::Status Supervisor::stop_all() {
    for (const char* name : kProgramNames)
        TRY_VOID(stop(name));
    return {};
}

}  // namespace tools
