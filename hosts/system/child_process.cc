#include "hosts/system/child_process.h"

#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

namespace tools {

base::Result<std::unique_ptr<ChildProcess>> ChildProcess::spawn(std::vector<std::string> argv,
                                                                int fd, int child_fd) {
    std::vector<char*> words;
    words.reserve(argv.size() + 1);
    for (auto& word : argv)
        words.push_back(word.data());
    words.push_back(nullptr);
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, fd, child_fd);
    // Sockets and locks of the parent must not live on in the child.
    posix_spawn_file_actions_addclosefrom_np(&files, child_fd + 1);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    pid_t pid = 0;
    const int error =
        ::posix_spawn(&pid, "/proc/self/exe", &files, &attributes, words.data(), environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    if (error != 0) return base::errno_error(error, "posix_spawn");
    return std::unique_ptr<ChildProcess>(new ChildProcess(pid));
}

ChildProcess::~ChildProcess() {
    if (outcome_) return;
    send(SIGKILL);
    ::waitpid(pid_, nullptr, 0);
}

void ChildProcess::send(int signal) const {
    if (!outcome_) ::kill(pid_, signal);
}

const std::optional<std::string>& ChildProcess::poll() {
    int status = 0;
    if (outcome_ || ::waitpid(pid_, &status, WNOHANG) == 0) return outcome_;
    outcome_ = WIFSIGNALED(status) ? fmt::format("was killed by signal {} ({})", WTERMSIG(status),
                                                 ::strsignal(WTERMSIG(status)))
                                   : fmt::format("exited with status {}", WEXITSTATUS(status));
    return outcome_;
}

}  // namespace tools
