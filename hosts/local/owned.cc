#include "hosts/local/owned.h"

#include <absl/cleanup/cleanup.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <thread>

#include "base/program.h"
#include "base/random.h"
#include "hosts/local/cluster.h"
#include "hosts/system/shell.h"

namespace tools {
namespace {

constexpr int kStopSignals[] = {SIGHUP, SIGINT, SIGTERM};

[[noreturn]] void clean_up_after(int lifeline, const std::string& directory) {
    ::setsid();
    for (const int signal : kStopSignals)
        std::signal(signal, SIG_IGN);
    bool keeps = false;
    for (char byte = 0;;) {
        const auto count = ::read(lifeline, &byte, 1);
        if (count == 0 || (count < 0 && errno != EINTR)) break;
        keeps = keeps || count > 0;
    }
    if (const auto cluster = Cluster::open_even_if_moved(directory))
        (void)cluster->stop(keeps ? SIGTERM : SIGKILL);
    if (keeps) ::_exit(0);
    // A member's own children end a moment after it, and may still create a file.
    std::error_code ec;
    for (int attempt = 0; attempt < 100; ++attempt) {
        std::filesystem::remove_all(directory, ec);
        if (!ec) ::_exit(0);
        std::this_thread::sleep_for(base::Millis(50));
    }
    fmt::print(stderr, "coxctl: cannot remove {}: {}\n", directory, ec.message());
    ::_exit(1);
}

}  // namespace

base::Result<std::unique_ptr<OwnedDirectory>> OwnedDirectory::make() {
    std::error_code ec;
    const auto parent = std::filesystem::temp_directory_path(ec);
    if (ec) return base::errno_error(ec.value(), "TMPDIR");
    std::unique_ptr<OwnedDirectory> out(new OwnedDirectory);
    out->path_ = absolute(parent) / fmt::format("coxswain-run-{:016x}", base::entropy64());
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC) != 0) return base::errno_error(errno, "pipe");
    const absl::Cleanup close_other_end = [&] { ::close(ends[0]); };
    out->lifeline_ = ends[1];
    out->cleaner_ = ::fork();
    if (out->cleaner_ < 0) return base::errno_error(errno, "fork");
    if (out->cleaner_ == 0) {
        ::close(ends[1]);
        clean_up_after(ends[0], out->path_);
    }
    // Only once a signal to this process group cannot end the cleaner.
    while (::getsid(out->cleaner_) == ::getsid(0) &&
           ::waitpid(out->cleaner_, nullptr, WNOHANG) == 0)
        std::this_thread::sleep_for(base::Millis(1));
    if (::mkdir(out->path_.c_str(), 0700) != 0) return base::errno_error(errno, out->path_);
    return out;
}

OwnedDirectory::~OwnedDirectory() {
    if (lifeline_ >= 0) ::close(lifeline_);
    if (cleaner_ > 0) ::waitpid(cleaner_, nullptr, 0);
}

void OwnedDirectory::keep() const {
    if (::write(lifeline_, "k", 1) != 1) return;
    fmt::print(stderr,
               "coxctl: kept the cluster and its logs. To start it again, run\n"
               "  coxctl cluster up --cluster {}\n",
               shell_word(path_));
}

base::Result<int> run_owned(std::vector<std::string> command, int output) {
    // If it is ignored, children cannot be waited for.
    std::signal(SIGCHLD, SIG_DFL);
    sigset_t awaited;
    sigset_t before;
    sigemptyset(&awaited);
    sigaddset(&awaited, SIGCHLD);
    for (const int signal : kStopSignals)
        sigaddset(&awaited, signal);
    ::sigprocmask(SIG_BLOCK, &awaited, &before);
    const absl::Cleanup unblock = [&] { ::sigprocmask(SIG_SETMASK, &before, nullptr); };
    const auto started = base::Program::start(
        {.command = std::move(command), .input = "", .output = output, .orphan_signal = SIGKILL});
    if (!started) {
        fmt::print(stderr, "coxctl: cannot {}\n", started.error().message);
        return started.error().code == base::Code::kNotFound ? 127 : 126;
    }
    for (base::Program& child = **started;;) {
        if (const auto& exit = child.poll())
            return exit->signal != 0 ? 128 + exit->signal : exit->code;
        siginfo_t info{};
        const timespec patience{.tv_sec = 1};  // in case another thread gets SIGCHLD
        const int signal = ::sigtimedwait(&awaited, &info, &patience);
        // A terminal has sent its interrupt to the command too.
        if (signal > 0 && signal != SIGCHLD && (signal != SIGINT || info.si_code != SI_KERNEL))
            child.send(signal);
    }
}

}  // namespace tools
