#include "base/program.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <utility>

namespace base {
namespace {

std::vector<char*> as_argv(std::vector<std::string>& words) {
    std::vector<char*> out(words.size() + 1);
    std::ranges::transform(words, out.begin(), [](std::string& word) { return word.data(); });
    return out;
}

}  // namespace

Result<std::unique_ptr<Program>> Program::start(Options options) {
    std::vector<std::string> environment;
    for (char** entry = environ; *entry != nullptr; ++entry)
        if (!options.environment.contains(std::string(*entry, std::strcspn(*entry, "="))))
            environment.emplace_back(*entry);
    for (const auto& [name, value] : options.environment)
        environment.push_back(name + "=" + value);
    int pipe[2];
    if (::pipe2(pipe, O_CLOEXEC) != 0) return errno_error(errno, "pipe");
    std::unique_ptr<Program> out(new Program);
    out->name_ = options.command.front();
    out->output_ = pipe[0];
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, pipe[1], STDOUT_FILENO);
    if (!options.input.empty())
        posix_spawn_file_actions_addopen(&files, STDIN_FILENO, options.input.c_str(), O_RDONLY, 0);
    const int error = ::posix_spawnp(&out->pid_, out->name_.c_str(), &files, nullptr,
                                     as_argv(options.command).data(), as_argv(environment).data());
    posix_spawn_file_actions_destroy(&files);
    ::close(pipe[1]);
    if (error != 0) return errno_error(error, "run " + out->name_);
    return out;
}

Status Program::wait() {
    if (output_ >= 0) ::close(std::exchange(output_, -1));
    int status = -1;
    if (pid_ > 0) ::waitpid(std::exchange(pid_, 0), &status, 0);
    if (status == 0) return {};
    return invalid_argument(name_ + " did not exit with code 0");
}

}  // namespace base
