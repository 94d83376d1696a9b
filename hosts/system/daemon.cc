#include "hosts/system/daemon.h"

#include <absl/cleanup/cleanup.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <sstream>
#include <thread>

#include "base/file.h"
#include "base/loop.h"
#include "hosts/system/progress.h"
#include "hosts/system/remove_tree.h"

namespace tools {

namespace {

constexpr base::Millis kStopPatience{15'000};
constexpr const char* kIdentityFile = "pid.identity";

// The /proc directory of each of the process's threads.
std::vector<std::filesystem::path> threads_of(int pid) {
    return entries_of("/proc/" + std::to_string(pid) + "/task");
}

// When the process started, in clock ticks since boot. Empty if it has ended, even if nobody has
// waited for it.
std::string start_time_of(int pid) {
    // The process may end at any step, also between open and read.
    const std::string text = base::read_file("/proc/" + std::to_string(pid) + "/stat").value_or("");
    std::istringstream after_name(text.substr(text.rfind(')') + 1));
    const std::vector<std::string> fields(std::istream_iterator<std::string>(after_name), {});
    constexpr std::size_t kState = 0, kStartTime = 19;  // proc_pid_stat(5)
    if (fields.size() <= kStartTime) return "";
    // That is the main thread's state. Locks and ports are held until the last thread has ended.
    return fields[kState] == "Z" && threads_of(pid).size() <= 1 ? "" : fields[kStartTime];
}

// Whether the standard output of the process is `log`, or another file beside it.
bool writes_beside(int pid, const std::filesystem::path& log) {
    namespace fs = std::filesystem;
    std::error_code ec;
    return std::ranges::any_of(threads_of(pid), [&](const fs::path& thread) {
        const fs::path output = thread / "fd/1";
        return fs::equivalent(output, log, ec) ||
               fs::equivalent(fs::read_symlink(output, ec).parent_path(), log.parent_path(), ec);
    });
}

// By copying, because the process keeps the file open.
void rotate_log(const std::string& log) {
    namespace fs = std::filesystem;
    constexpr std::uintmax_t kMaxLogBytes = 10 << 20;
    std::error_code ec;
    if (fs::file_size(log, ec) <= kMaxLogBytes || ec) return;
    fs::copy_file(log, log + ".1", fs::copy_options::overwrite_existing, ec);
    fs::resize_file(log, 0, ec);
}

}  // namespace

// A number is used again, and so is a start time after a reboot. The directory's inode tells it from
// a copy, whose files name the original's process.
std::string Daemon::identity_of(int pid, const std::string& start) const {
    struct stat directory {};
    ::stat(directory_.c_str(), &directory);
    return fmt::format("{} {} {}:{} {}", pid, start, directory.st_dev, directory.st_ino,
                       base::read_file("/proc/sys/kernel/random/boot_id").value_or("\n"));
}

int Daemon::pid() const {
    if (!known_start_.empty() && start_time_of(known_pid_) == known_start_) return known_pid_;
    known_pid_ = std::atoi(base::read_file(path("pid")).value_or("").c_str());
    known_start_ = start_time_of(known_pid_);
    const std::string identity = base::read_file(path(kIdentityFile)).value_or("");
    // A process that was running before an upgrade may have no identity on record.
    if (identity != identity_of(known_pid_, known_start_) && !writes_beside(known_pid_, log()))
        known_start_.clear();
    return known_start_.empty() ? 0 : known_pid_;
}

void Daemon::forget() const {
    for (const char* file : {"pid", kIdentityFile})
        ::unlink(path(file).c_str());  // pid() ignores stale ones
}

base::Status Daemon::launch(base::Program::Options options) const {
    const int out = ::open(log().c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (out < 0) return base::errno_error(errno, "open " + log());
    const absl::Cleanup close_log = [out] { ::close(out); };
    options.output = out;
    options.merges_errors = true;
    options.group = base::Program::Group::kOwnSession;
    TRY(const auto program, base::Program::start(std::move(options)));
    program->release();
    known_pid_ = program->pid();
    known_start_ = start_time_of(known_pid_);
    needs_record_ = true;
    return record();
}

base::Status Daemon::record() const {
    if (!needs_record_) return {};
    TRY_VOID(base::write_file_atomic(path(kIdentityFile), identity_of(known_pid_, known_start_)));
    TRY_VOID(base::write_file_atomic(path("pid"), std::to_string(known_pid_) + "\n"));
    needs_record_ = false;
    return {};
}

void Daemon::send(int signal, bool to_group) const {
    if (const int process = pid(); process != 0) ::kill(to_group ? -process : process, signal);
}

base::Result<bool> Daemon::stop(int signal) const {
    const int process = pid();
    if (process == 0) return false;
    const auto began = std::chrono::steady_clock::now();
    ::kill(process, signal);
    while (start_time_of(process) == known_start_) {
        const auto waited = std::chrono::steady_clock::now() - began;
        if (waited > kStopPatience) ::kill(process, SIGKILL);
        if (waited > 2 * kStopPatience)
            return base::unavailable(name_ + " did not stop (pid " + std::to_string(process) + ")");
        std::this_thread::sleep_for(base::Millis(10));
    }
    // Our own child stays a zombie until it is waited for.
    ::waitpid(process, nullptr, WNOHANG);
    forget();
    return true;
}

std::string Daemon::log_tail() const {
    constexpr std::size_t kShownBytes = 1000;
    std::string text = base::read_file(log()).value_or("");
    if (text.size() > kShownBytes) text.erase(0, text.rfind('\n', text.size() - kShownBytes) + 1);
    if (text.ends_with('\n')) text.pop_back();
    return text;
}

base::Status SupervisedDaemon::keep_running(base::Program::Options options) {
    rotate_log(log());
    const auto now = std::chrono::steady_clock::now();
    if (pid() != 0) {
        if (now > started_ + std::chrono::seconds(15)) exits_ = 0;
        return record();  // the disk may have been full at its start
    }
    if (std::exchange(was_started_, false)) ++exits_;
    if (now < started_ + std::chrono::seconds(std::min(exits_, 10))) return {};
    say("starting {}", name());
    started_ = now;
    was_started_ = true;
    return launch(std::move(options));
}

}  // namespace tools
