#pragma once
// Progress messages of long operations on a host.

#include <fmt/format.h>

#include <csignal>
#include <cstdio>
#include <utility>

namespace tools {

// Prints one line to standard error, which keeps standard output free for the command's result.
template <class... Args>
void say(fmt::format_string<Args...> text, Args&&... args) {
    (void)std::fflush(stdout);  // both may go to one file
    // Unlike fmt::print, this does not throw if the terminal is gone.
    (void)std::fputs((fmt::format(text, std::forward<Args>(args)...) + "\n").c_str(), stderr);
}

// Set once a signal of note_interruptions() has arrived.
inline volatile std::sig_atomic_t g_is_interrupted = 0;

inline void note_interruptions(std::initializer_list<int> signals) {
    for (const int signal : signals)
        (void)std::signal(signal, [](int) { g_is_interrupted = 1; });
}

// Lets the command finish after its SSH connection has dropped.
inline void survive_hangup() {
    (void)std::signal(SIGHUP, SIG_IGN);
    (void)std::signal(SIGPIPE, SIG_IGN);
}

}  // namespace tools
