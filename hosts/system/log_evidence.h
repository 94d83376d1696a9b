#pragma once
// Finds the line of a program's log that explains a failure. It knows the formats of klog, logrus,
// CoreDNS, HAProxy and Go's runtime. A line comes back as a clause: it has no time, no credentials
// or paths of URLs, and no end of a sentence, so that it can stand inside a finding. Any thread.

#include <cstdint>
#include <string>
#include <string_view>

namespace tools {

// `text` as such a clause, of at most about 400 bytes. Pure.
std::string as_clause(std::string_view text);

// Why a program has exited, given the output of its last run: the last fatal line, or else the last
// error, or else the last line. Pure.
std::string exit_line(std::string_view output);

// The last line of `log` that contains `words`, or "". Pure.
std::string last_line_with(std::string_view log, std::string_view words);

// The end of a file, but nothing before the byte `from`. Empty if it is unreadable. Blocking.
std::string read_tail(const std::string& path, std::uintmax_t from = 0);

// The last error among the final lines of a log that was written in the last minute, or "".
// Blocking.
std::string recent_error_in(const std::string& path);

}  // namespace tools
