#include "schema/cel/convert.h"

#include <charconv>
#include <cmath>

#include "api/codec/scalars.h"

namespace api::cel {

std::optional<Timestamp> parse_time(std::string_view text) {
    const std::string whole =
        text.size() == 10 ? std::string(text) + "T00:00:00Z" : std::string(text);
    const auto t = codec::parse_rfc3339(whole, false);
    if (!t) return std::nullopt;
    return Timestamp{t->seconds, t->nanos};
}

std::optional<Duration> parse_duration(std::string_view text) {
    const auto d = codec::parse_go_duration(text);
    if (!d) return std::nullopt;
    return Duration{*d};
}

std::string format_time(Timestamp t) {
    std::string out;
    codec::append_rfc3339(&out, {t.seconds, 0}, false);
    if (t.nanos == 0) return out;
    std::string fraction = std::to_string(1'000'000'000 + t.nanos);
    fraction[0] = '.';
    fraction.erase(fraction.find_last_not_of('0') + 1);
    return out.insert(out.size() - 1, fraction);
}

std::string format_duration(Duration d) {
    char buffer[32];
    const double seconds = static_cast<double>(d.nanos) / 1e9;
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
