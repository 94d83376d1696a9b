#include "base/time_zone.h"

#include <absl/time/internal/cctz/include/cctz/zone_info_source.h>
#include <absl/time/time.h>

#include <cstdlib>
#include <filesystem>

namespace base {
namespace {

// Abseil remembers every name that it is given, so it must get only those of real zones.
bool is_zone_name(const std::string& name) {
    if (name == "UTC") return true;
    // It would also take a file's path, and the zone of this process.
    if (name.empty() || name[0] == '/' || name == "localtime" || name.find("//") != name.npos ||
        name.find_first_of(std::string_view(":.\0", 3)) != name.npos)
        return false;
    const char* variable = std::getenv("TZDIR");
    const std::filesystem::path directory =
        variable != nullptr && *variable != '\0' ? variable : "/usr/share/zoneinfo";
    std::error_code ignored;
    // A static binary has the zones built in (static_runtime.cc).
    return std::filesystem::is_regular_file(directory / name, ignored) ||
           absl::time_internal::cctz_extension::zone_info_source_factory(
               name, [](const std::string&) { return nullptr; }) != nullptr;
}

}  // namespace

struct TimeZone::Rules {
    absl::TimeZone zone;
};

TimeZone::TimeZone() : rules_(std::make_shared<Rules>(Rules{absl::UTCTimeZone()})) {}

Result<TimeZone> TimeZone::load(const std::string& name) {
    absl::TimeZone zone;
    if (!is_zone_name(name) || !absl::LoadTimeZone(name, &zone))
        return invalid_argument("unknown time zone " + name);
    TimeZone out;
    out.rules_ = std::make_shared<Rules>(Rules{zone});
    return out;
}

TimeZone::Span TimeZone::at(Time time) const {
    const absl::Time now = absl::FromChrono(time);
    Span out{std::chrono::seconds(rules_->zone.At(now).offset), Time::max()};
    absl::TimeZone::CivilTransition change;
    if (!rules_->zone.NextTransition(now, &change)) return out;
    // A time that comes twice begins again at the change; any other one is that of the change.
    const auto after = rules_->zone.At(change.to);
    const bool twice = after.kind == absl::TimeZone::TimeInfo::REPEATED;
    out.until = absl::ToChronoTime(twice ? after.trans : after.pre);
    return out;
}

}  // namespace base
