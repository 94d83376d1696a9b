#pragma once
// For command lines that coxctl prints or runs.

#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <map>
#include <string>
#include <string_view>

#include "base/program.h"

namespace tools {

// `text` as one word of a POSIX shell; unchanged when it needs no quotes.
inline std::string shell_word(std::string_view text) {
    constexpr std::string_view kPlain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%";
    if (!text.empty() && text.find_first_not_of(kPlain) == text.npos) return std::string(text);
    std::string out = "'";
    for (const unsigned char c : text) {
        // A terminal must not get control characters, and sh has no other escape for them.
        if ((c < ' ' && c != '\n') || c == 0x7f)
            out += fmt::format(R"sh('"$(printf '\{:03o}')"')sh", c);
        else
            out += c == '\'' ? "'\\''" : std::string(1, static_cast<char>(c));
    }
    return out + "'";
}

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
