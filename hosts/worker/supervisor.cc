#include "hosts/worker/supervisor.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>

#include "base/file.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/process_probes.h"

namespace tools {

namespace {

std::string operators_drop_ins(const std::string& program) {
    return fmt::format("{}/{}.d", kWorkerDirectory, program);
}

base::Status move_directory(const std::string& from, const std::string& to) {
    TRY_VOID(remove_tree(to));
    return std::rename(from.c_str(), to.c_str()) == 0 ? base::Status()
                                                      : base::errno_error(errno, from);
}

// The copy from before a trial has this suffix, and so has the mark of a failed one.
constexpr const char *kPrevious = ".previous", *kRejected = ".rejected";

// Begins a trial if the operator has changed them. A failure leaves the active ones as they are.
base::Status follow_drop_ins(const std::string& program) {
    const std::string source = operators_drop_ins(program), active = active_drop_ins(program);
    const std::string stamp = stamp_of(source), next = active + ".next";
    std::error_code ec;
    if (const auto tried = base::read_file(active + ".stamp");
        tried && *tried == stamp && fs::exists(active, ec))
        return {};
    TRY_VOID(remove_tree(next));
    TRY_VOID(base::make_directories(next));
    if (fs::exists(source, ec)) fs::copy(source, next, fs::copy_options::recursive, ec);
    if (ec) return base::errno_error(ec.value(), "copy " + source);
    // A trial that has not ended has proven nothing.
    if (fs::exists(active, ec) && !fs::exists(active + kPrevious, ec))
        TRY_VOID(move_directory(active, active + kPrevious));
    TRY_VOID(move_directory(next, active));
    TRY_VOID(remove_tree(active + kRejected));
    return update_file(active + ".stamp", stamp);
}

base::Status reject_drop_ins(const std::string& program) {
    const std::string active = active_drop_ins(program);
    if (std::error_code ec; !fs::exists(active + kPrevious, ec)) return {};
    TRY_VOID(move_directory(active + kPrevious, active));
    return update_file(active + kRejected, "");
}

base::Status share_with(unsigned group, const std::string& directory) {
    std::error_code ec;
    fs::permissions(kWorkerState, fs::perms::others_exec, fs::perm_options::add, ec);
    for (const fs::path& path : entries_of(directory)) {
        const bool is_directory = fs::is_directory(path, ec);
        if (::chown(path.c_str(), 0, group) != 0 ||
            ::chmod(path.c_str(), is_directory ? 0750 : 0640) != 0)
            return base::errno_error(errno, path.string());
        if (is_directory) TRY_VOID(share_with(group, path));
    }
    return {};
}

}  // namespace

std::string stamp_of(const fs::path& path) {
    std::string out;
    for (const fs::path& file : entries_of(path))
        out += stamp_of(file);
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
    const std::string drop_ins = active_drop_ins(plan.name);
    note_exit(plan.name);
    if (program.keeps_exiting()) TRY_VOID(reject_drop_ins(plan.name));
    const base::Status followed = follow_drop_ins(plan.name);
    std::string stamp = fmt::format("{}\n{}{}{}", fmt::join(plan.command, " "), plan.config,
                                    stamp_of(host.program(plan.name)), stamp_of(drop_ins));
    for (const std::string& input : plan.inputs)
        stamp += stamp_of(input);
    if (base::read_file(program.path("stamp")).value_or("") != stamp) {
        // First, so that a full disk stops nothing.
        TRY_VOID(update_file(program.path("config"), plan.config));
        if (plan.group != 0) TRY_VOID(share_with(plan.group, worker_file(plan.name)));
        TRY_VOID(update_file(program.path("stamp"), stamp));
        TRY_VOID(stop(plan.name));
    }
    Run& run = runs_[plan.name];
    std::error_code no_log;
    const std::uintmax_t log_size = fs::file_size(program.log(), no_log);
    TRY_VOID(program.keep_running({plan.command, {{"PATH", path_variable(host)}}}));
    if (!run.log_start && program.pid() != 0) run.log_start = no_log ? 0 : log_size;
    const std::string cause = run.exit_line.empty() ? "" : ": " + run.exit_line;
    if (program.keeps_exiting())
        return base::unavailable(fmt::format("{} keeps exiting{}. Correct that. Its log is {}.",
                                             plan.name, cause, program.log()));
    TRY_VOID(followed);
    if (::access((drop_ins + kRejected).c_str(), F_OK) == 0)
        return base::unavailable(fmt::format(
            "{} fails with the files in {}, so it runs with the previous ones{}. Correct them. Its "
            "log is {}.",
            plan.name, operators_drop_ins(plan.name), cause, program.log()));
    return program.has_run_for(std::chrono::minutes(1)) ? remove_tree(drop_ins + kPrevious)
                                                        : base::Status();
}

void Supervisor::note_exit(const std::string& name) {
    Run& run = runs_[name];
    // A program may exit before it has been seen to run.
    if (runs(name) || (!run.log_start && !daemon(name).keeps_exiting())) return;
    const std::string output = read_tail(daemon(name).log(), run.log_start.value_or(0));
    if (run.log_start || run.exit_line.empty())
        run.exit_line = with_port_holders(exit_line(output));
    run.log_start.reset();
}

base::Status Supervisor::check_processes() {
    for (const char* name : kProgramNames) {
        const int pid = daemon(name).pid();
        if (const std::string trouble = pid == 0 ? "" : process_trouble(pid); !trouble.empty())
            return base::unavailable(
                fmt::format("{} {}. Run kill -KILL {} there, and the worker starts it again.", name,
                            trouble, pid));
    }
    return {};
}

base::Status Supervisor::repair(const std::string& name) {
    runs_.erase(name);
    TRY_VOID(daemon(name).stop(SIGKILL));
    daemon(name).reset_backoff();
    return reject_drop_ins(name);
}

SupervisedDaemon& Supervisor::daemon(const std::string& name) {
    return daemons_.try_emplace(name, name, worker_file(name)).first->second;
}

base::Status Supervisor::stop(const std::string& name) {
    runs_[name].log_start.reset();
    TRY_VOID(daemon(name).stop(SIGTERM));
    daemon(name).reset_backoff();
    return {};
}

base::Status Supervisor::stop_node_programs() {
    for (const std::string name : kProgramNames)
        if (name != "coredns") TRY_VOID(stop(name));
    return {};
}

std::string path_variable(const HostFacts& host) {
    std::string out;
    for (const char* name : {"containerd-shim-runc-v2", "nft", "iptables", "ip6tables"})
        if (host.programs.contains(name))
            out += fs::path(host.program(name)).parent_path().string() + ":";
    return out + "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
}

}  // namespace tools
