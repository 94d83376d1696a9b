#pragma once
// How log lines are written (base/log.h has the macros). In both formats a message is one line of
// bounded length and valid UTF-8, without control characters, whatever a client put into it.

#include <chrono>
#include <string_view>

namespace base {

enum class LogFormat {
    kText,
    // One object per line, with the keys of Kubernetes' JSON logs: ts (Unix time in milliseconds),
    // logger, msg, and v except on errors. Coxswain adds level and member.
    kJson,
};

// Default: kText. Call it at startup, before other threads log.
void set_log_format(LogFormat format);

// Writes a critical line without a lock or an allocation. In the text format, its time is in UTC.
void log_in_signal_handler(std::string_view component, std::string_view message);

// For how long lines have been waiting for stderr without one being written. Any thread.
std::chrono::nanoseconds log_stall_time();

}  // namespace base
