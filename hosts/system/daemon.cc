#include "hosts/system/daemon.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <filesystem>
#include <thread>

#include "base/file.h"
#include "base/loop.h"

namespace tools {

namespace {

constexpr base::Millis kStopPatience{15'000};

// The /proc directory of each of the process's threads.
std::vector<std::filesystem::path> threads_of(int pid) {
    std::vector<std::filesystem::path> out;
    std::error_code ec;
    for (std::filesystem::directory_iterator it("/proc/" + std::to_string(pid) + "/task", ec);
         it != end(it); it.increment(ec))
        out.push_back(it->path());
    return out;
}

// A process that has ended but was not waited for is no running one.
bool alive(int pid) {
    if (pid <= 0 || ::kill(pid, 0) != 0) return false;
    // The process may end at any step, also between open and read.
    const std::string text = base::read_file("/proc/" + std::to_string(pid) + "/stat").value_or("");
    const auto close = text.rfind(')');
    if (close == std::string::npos || close + 2 >= text.size()) return false;
    if (text[close + 2] != 'Z') return true;
    // That is the main thread's state. Locks and ports are held until the last thread has ended.
    return threads_of(pid).size() > 1;
}

}  // namespace

int Daemon::pid() const {
    auto text = base::read_file(pid_file());
    if (!text) return 0;
    const int pid = std::atoi(text->c_str());
    // After a crash the number may be another process's by now: ours writes to our log.
    std::error_code ec;
    for (const auto& thread : threads_of(pid))
        if (std::filesystem::equivalent(thread / "fd/1", log(), ec)) return pid;
    return 0;
}

base::Status Daemon::start(std::vector<std::string> command, int orphan_signal) const {
    const int out = ::open(log().c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (out < 0) return base::errno_error(errno, "open " + log());
    std::vector<char*> argv;
    for (auto& word : command)
        argv.push_back(word.data());
    argv.push_back(nullptr);
    // Closed by a successful exec: from then on pid() knows it.
    int trouble[2];
    if (::pipe2(trouble, O_CLOEXEC) != 0) return base::errno_error(errno, "pipe");
    const pid_t parent = ::getpid();
    const pid_t pid = ::fork();
    if (pid < 0) return base::errno_error(errno, "fork");
    if (pid == 0) {
        ::setsid();
        if (orphan_signal != 0) {
            std::signal(orphan_signal, SIG_DFL);
            if (::prctl(PR_SET_PDEATHSIG, orphan_signal) != 0 || ::getppid() != parent) ::_exit(1);
        }
        const int null = ::open("/dev/null", O_RDONLY);
        ::dup2(null, 0);
        ::dup2(out, 1);
        ::dup2(out, 2);
        // Asio's sockets lack O_CLOEXEC.
        ::close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
        ::execvp(argv[0], argv.data());
        const int why = errno;
        (void)!::write(trouble[1], &why, sizeof why);
        ::_exit(127);
    }
    ::close(out);
    ::close(trouble[1]);
    int why = 0;
    const bool failed = ::read(trouble[0], &why, sizeof why) > 0;
    ::close(trouble[0]);
    if (failed) return base::errno_error(why, "exec " + command[0]);
    return base::write_file_atomic(pid_file(), std::to_string(pid) + "\n");
}

base::Result<bool> Daemon::stop(int signal) const {
    const int process = pid();
    if (process == 0) return false;
    const auto began = std::chrono::steady_clock::now();
    ::kill(process, signal);
    while (alive(process)) {
        // Our own child stays a zombie until it is waited for.
        ::waitpid(process, nullptr, WNOHANG);
        const auto waited = std::chrono::steady_clock::now() - began;
        if (waited > kStopPatience) ::kill(process, SIGKILL);
        if (waited > 2 * kStopPatience)
            return base::unavailable(name_ + " did not stop (pid " + std::to_string(process) + ")");
        std::this_thread::sleep_for(base::Millis(10));
    }
    ::unlink(pid_file().c_str());  // pid() ignores a stale one
    return true;
}

}  // namespace tools
