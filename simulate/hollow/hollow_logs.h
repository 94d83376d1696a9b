#pragma once
// The text of a hollow container's log, cut as a kubelet cuts it. Pure.

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "net/http.h"

namespace tools {

struct LogOptions {
    bool follow = false;
    bool previous = false;
    bool timestamps = false;
    std::optional<std::size_t> tail_lines;
    std::optional<std::size_t> limit_bytes;
    std::optional<std::chrono::system_clock::time_point> since;

    static LogOptions from(const net::QueryParams& query,
                           std::chrono::system_clock::time_point now);
};

// `text` was all written at `at`. What is left of limit_bytes is taken off.
std::string cut_log(std::string_view text, std::chrono::system_clock::time_point at,
                    LogOptions* options);

}  // namespace tools
