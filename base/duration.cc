#include "base/duration.h"

#include <fmt/format.h>

#include <algorithm>

namespace base {

namespace {

// With `saturates`, a duration that is too long is the longest one, and no error.
Result<std::int64_t> parse_nanoseconds(std::string_view text, bool saturates) {
    const auto bad = [&](std::string_view what) {
        return invalid_argument(fmt::format("time: {} \"{}\"", what, text));
    };
    std::string_view s = text;
    bool negative = false;
    if (!s.empty() && (s[0] == '-' || s[0] == '+')) {
        negative = s[0] == '-';
        s.remove_prefix(1);
    }
    const auto too_long = [&]() -> Result<std::int64_t> {
        if (saturates && !negative) return INT64_MAX;
        return bad("invalid duration");
    };
    if (s == "0") return 0;
    if (s.empty()) return bad("invalid duration");
    __int128 total = 0;
    while (!s.empty()) {
        __int128 whole = 0;
        std::size_t i = 0;
        for (; i < s.size() && s[i] >= '0' && s[i] <= '9'; ++i) {
            whole = whole * 10 + (s[i] - '0');
            if (whole > INT64_MAX) return too_long();
        }
        std::size_t seen = i;
        __int128 part = 0;
        __int128 scale = 1;
        if (i < s.size() && s[i] == '.') {
            for (++i; i < s.size() && s[i] >= '0' && s[i] <= '9'; ++i, ++seen)
                if (scale < 1'000'000'000'000'000) part = part * 10 + (s[i] - '0'), scale *= 10;
        }
        if (seen == 0) return bad("invalid duration");
        s.remove_prefix(i);
        std::size_t end = 0;
        while (end < s.size() && s[end] != '.' && (s[end] < '0' || s[end] > '9'))
            ++end;
        if (end == 0) return bad("missing unit in duration");
        const std::string_view unit = s.substr(0, end);
        std::int64_t factor = 0;
        if (unit == "ns") factor = 1;
        if (unit == "us" || unit == "µs" || unit == "μs") factor = 1000;
        if (unit == "ms") factor = 1'000'000;
        if (unit == "s") factor = 1'000'000'000;
        if (unit == "m") factor = 60'000'000'000;
        if (unit == "h") factor = 3'600'000'000'000;
        if (factor == 0)
            return invalid_argument(
                fmt::format("time: unknown unit \"{}\" in duration \"{}\"", unit, text));
        total += whole * factor + part * factor / scale;
        if (total > INT64_MAX) return too_long();
        s.remove_prefix(end);
    }
    return static_cast<std::int64_t>(negative ? -total : total);
}

}  // namespace

Result<std::int64_t> parse_go_duration(std::string_view text) {
    return parse_nanoseconds(text, false);
}

Result<Millis> parse_duration(const char* flag, const std::string& text) {
    constexpr std::chrono::hours kLongest(24 * 36500);
    const auto nanos = parse_nanoseconds(text, true);
    if (!nanos || *nanos < 0)
        return invalid_argument(
            fmt::format("{}: \"{}\" is not a valid duration, such as 30s or 1h30m", flag, text));
    return std::min<Millis>(std::chrono::floor<Millis>(std::chrono::nanoseconds(*nanos)), kLongest);
}

}  // namespace base
