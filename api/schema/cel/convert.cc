#include "api/schema/cel/convert.h"

#include <fmt/format.h>

#include <charconv>
#include <cmath>

#include "api/codec/scalars.h"
#include "base/duration.h"

namespace api::cel {

std::optional<Timestamp> parse_time(std::string_view text) {
    const std::string whole =
        text.size() == 10 ? std::string(text) + "T00:00:00Z" : std::string(text);
    const auto t = codec::parse_rfc3339(whole, false);
    if (!t) return std::nullopt;
    Timestamp out{t->seconds, t->nanos};
    if (!whole.ends_with('Z')) {
        const std::string_view zone = std::string_view(whole).substr(whole.size() - 6);  // +01:30
        const auto number = [zone](std::size_t at) { return (zone[at] - '0') * 10 + zone[at + 1] - '0'; };
        out.offset_s = (zone[0] == '-' ? -60 : 60) * (number(1) * 60 + number(4));
    }
    return out;
}

std::optional<Duration> parse_duration(std::string_view text) {
    const auto d = base::parse_go_duration(text);
    if (!d) return std::nullopt;
    return Duration{*d};
}

std::string format_time(Timestamp t) {
    std::string out;
    codec::append_rfc3339(&out, {t.seconds + t.offset_s, 0}, false);
    out.pop_back();
    if (t.nanos != 0) {
        out += fmt::format(".{:09}", t.nanos);
        out.erase(out.find_last_not_of('0') + 1);
    }
    if (t.offset_s == 0) return out + "Z";
    const int minutes = std::abs(t.offset_s) / 60;
    return fmt::format("{}{}{:02}:{:02}", out, t.offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

std::string format_duration(Duration d) {
    char buffer[32];
    // In two steps, which round as Go's do.
    const std::int64_t whole = d.nanos / 1'000'000'000;
    const double seconds =
        static_cast<double>(whole) + static_cast<double>(d.nanos % 1'000'000'000) / 1e9;
    char* end = std::to_chars(buffer, std::end(buffer), seconds, std::chars_format::fixed).ptr;
    return std::string(buffer, end) + "s";
}

std::string format_double(double d) {
    if (std::isnan(d)) return "NaN";
    if (std::isinf(d)) return d > 0 ? "+Inf" : "-Inf";
    char buffer[400];
    const double size = std::abs(d);
    const auto form = size != 0 && (size < 1e-4 || size >= 1e6) ? std::chars_format::scientific
                                                                : std::chars_format::fixed;
    return {buffer, std::to_chars(buffer, buffer + sizeof buffer, d, form).ptr};
}

}  // namespace api::cel
