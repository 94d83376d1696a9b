#pragma once
// For command lines that coxctl prints or runs.

#include <unistd.h>

#include <csignal>
#include <map>
#include <string>

#include "base/program.h"
#include "base/shell_word.h"

namespace tools {

using base::shell_word;

// Runs a command line that the user has given, with this process's standard streams. Returns
// whether it has succeeded. Meanwhile, Ctrl-C ends only that command.
inline bool run_user_command(const std::string& line,
                             std::map<std::string, std::string> environment = {}) {
    // A handler, because the command would inherit SIG_IGN.
    const auto previous = std::signal(SIGINT, [](int) {});
    const auto run = base::run_program({.command = {"/bin/sh", "-c", line},
                                        .environment = std::move(environment),
                                        .input = "",
                                        .output = STDOUT_FILENO});
    (void)std::signal(SIGINT, previous);
    return run && run->exit.is_success();
}

}  // namespace tools
