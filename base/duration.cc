#include "base/duration.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace base {

Result<Millis> parse_duration(const char* flag, const std::string& text) {
    constexpr std::pair<std::string_view, double> kUnits[] = {
        {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}};
    constexpr double kLongest = 3.6e6 * 24 * 36500;  // a hundred years
    Error bad = invalid_argument(
        fmt::format("{}: \"{}\" is not a valid duration, such as 30s or 1h30m", flag, text));
    double sum = 0;
    std::string_view rest = text == "0" ? "0s" : std::string_view(text);
    if (rest.empty()) return bad;
    while (!rest.empty()) {
        double n = 0;
        const auto [end, error] =
            std::from_chars(rest.data(), rest.data() + rest.size(), n, std::chars_format::fixed);
        if (error != std::errc() || !(n >= 0)) return bad;
        rest.remove_prefix(static_cast<std::size_t>(end - rest.data()));
        const auto letters = std::min(rest.find_first_of("0123456789."), rest.size());
        const auto unit = std::find_if(std::begin(kUnits), std::end(kUnits), [&](const auto& u) {
            return u.first == rest.substr(0, letters);
        });
        if (unit == std::end(kUnits)) return bad;
        rest.remove_prefix(letters);
        sum += n * unit->second;
    }
    return Millis(static_cast<std::int64_t>(std::min(sum, kLongest)));
}

}  // namespace base
