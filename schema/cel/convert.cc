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

std::optional<std::string> decode_base64(std::string_view text) {
    constexpr std::string_view kDigits =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    if (text.size() % 4 != 0) return std::nullopt;
    std::string out;
    for (std::size_t i = 0; i < text.size(); i += 4) {
        std::uint32_t bits = 0;
        int given = 0;
        for (std::size_t j = i; j < i + 4; ++j) {
            const auto digit = kDigits.find(text[j]);
            const bool padding = text[j] == '=' && i + 4 == text.size() && j >= i + 2;
            if (padding ? given == 0
                        : digit == std::string_view::npos || given != static_cast<int>(j - i))
                return std::nullopt;
            bits = bits << 6U | (padding ? 0 : static_cast<std::uint32_t>(digit));
            given += padding ? 0 : 1;
        }
        for (int byte = 0; byte + 1 < given; ++byte)
            out.push_back(static_cast<char>(bits >> (16 - 8 * byte)));
    }
    return out;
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
