#include "hosts/worker/supervisor.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <csignal>

#include "base/file.h"

namespace tools {

namespace fs = std::filesystem;

namespace {

// For the programs that one runs: containerd its shim, kube-proxy nft, and flanneld iptables.
std::string path_variable(const HostFacts& host) {
    std::string out;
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
    SupervisedDaemon& program = daemon(plan.name);
    std::string stamp = fmt::format("{}\n{}{}", fmt::join(plan.command, " "), plan.config,
                                    stamp_of(host.program(plan.name)));
    for (const std::string& input : plan.inputs)
        stamp += stamp_of(input);
    if (base::read_file(program.path("stamp")).value_or("") != stamp) {
        // First, so that a full disk stops nothing.
        TRY_VOID(update_file(program.path("config"), plan.config));
        TRY_VOID(update_file(program.path("stamp"), stamp));
        TRY_VOID(stop(plan.name));
    }
    TRY_VOID(program.keep_running({plan.command, {{"PATH", path_variable(host)}}}));
    if (!program.keeps_exiting()) return {};
    return base::unavailable(fmt::format("{} keeps exiting. Read {}.", plan.name, program.log()));
}

SupervisedDaemon& Supervisor::daemon(const std::string& name) {
    return daemons_.try_emplace(name, name, worker_file(name)).first->second;
}

base::Status Supervisor::stop(const std::string& name) {
    TRY_VOID(daemon(name).stop(SIGTERM));
    daemon(name).reset_backoff();
    return {};
}

base::Status Supervisor::stop_all() {
    for (const char* name : kProgramNames)
        TRY_VOID(stop(name));
    return {};
}

}  // namespace tools
