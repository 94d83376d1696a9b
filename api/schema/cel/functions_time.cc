// Parts of timestamps and durations. Timestamps are read in UTC, or in a zone that is given as an
// offset ("+01:00") or by its IANA name.

#include <algorithm>
#include <chrono>

#include "base/ascii.h"
#include "base/time_zone.h"
#include "api/schema/cel/functions.h"

namespace api::cel {
namespace {

using Int = std::int64_t;

// Seconds east of Greenwich; nullopt for what is no offset.
std::optional<Int> offset_of(std::string_view zone) {
    if (zone.empty() || zone == "UTC") return 0;
    const auto number = [](std::string_view text) -> std::optional<Int> {
        if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
        return base::parse_number<std::int16_t>(text);
    };
    const auto colon = zone.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto hours = number(zone.substr(0, colon));
    const auto minutes = number(zone.substr(colon + 1));
    if (!hours || !minutes) return std::nullopt;
    return *hours * 3600 + (zone[0] == '-' ? -60 : 60) * *minutes;
}

std::optional<Int> offset_at(std::string_view zone, Int seconds) {
    if (const auto fixed = offset_of(zone)) return fixed;
    const auto named = base::TimeZone::load(std::string(zone));
    if (!named) return std::nullopt;
    // The system clock spans only the years 1678 to 2262.
    constexpr Int kClockRange = 9'000'000'000;
    const std::chrono::seconds time(std::clamp(seconds, -kClockRange, kClockRange));
    return named->at(base::TimeZone::Time(time)).offset.count();
}

struct Parts {
    std::chrono::year_month_day date;
    std::chrono::sys_days day;
    Int second = 0;  // of the day
    Int nanos = 0;
};

// A part of a timestamp, with or without a zone.
template <Int (*Part)(const Parts&)>
Value part_of(Arguments args) {
    const auto& t = *args[0].as<Timestamp>();
    const auto offset = offset_at(args.size() > 1 ? args[1].text() : "", t.seconds);
    if (!offset) return Value::error("unknown time zone " + std::string(args[1].text()));
    const Int seconds = t.seconds + *offset;
    const Int day = (seconds >= 0 ? seconds : seconds - 86399) / 86400;
    Parts parts;
    parts.day = std::chrono::sys_days(std::chrono::days(day));
    parts.date = parts.day;
    parts.second = seconds - day * 86400;
    parts.nanos = t.nanos;
    return Part(parts);
}

Int year(const Parts& p) {
    return static_cast<int>(p.date.year());
}
Int month(const Parts& p) {
    return static_cast<Int>(static_cast<unsigned>(p.date.month())) - 1;
}
Int day_of_month(const Parts& p) {
    return static_cast<Int>(static_cast<unsigned>(p.date.day())) - 1;
}
Int date(const Parts& p) {
    return day_of_month(p) + 1;
}
Int day_of_week(const Parts& p) {
    return std::chrono::weekday(p.day).c_encoding();
}
Int day_of_year(const Parts& p) {
    return (p.day - std::chrono::sys_days(p.date.year() / 1 / 1)).count();
}
Int hours(const Parts& p) {
    return p.second / 3600;
}
Int minutes(const Parts& p) {
    return p.second / 60 % 60;
}
Int seconds(const Parts& p) {
    return p.second % 60;
}
Int milliseconds(const Parts& p) {
    return p.nanos / 1'000'000;
}

template <Int Nanos>
Value whole(Arguments args) {
    return args[0].as<Duration>()->nanos / Nanos;
}

#define PART(name, f)                                   \
    {"(timestamp)." name "(): int", part_of<f>}, {      \
        "(timestamp)." name "(string): int", part_of<f> \
    }

constexpr Function kFunctions[] = {
    PART("getFullYear", year),
    PART("getMonth", month),
    PART("getDayOfMonth", day_of_month),
    PART("getDate", date),
    PART("getDayOfWeek", day_of_week),
    PART("getDayOfYear", day_of_year),
    PART("getHours", hours),
    PART("getMinutes", minutes),
    PART("getSeconds", seconds),
    PART("getMilliseconds", milliseconds),
    {"(duration).getHours(): int", whole<3'600'000'000'000>},
    {"(duration).getMinutes(): int", whole<60'000'000'000>},
    {"(duration).getSeconds(): int", whole<1'000'000'000>},
    {"(duration).getMilliseconds(): int", whole<1'000'000>},
};

}  // namespace

std::span<const Function> time_functions() {
    return kFunctions;
}

}  // namespace api::cel
