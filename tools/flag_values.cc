#include "tools/flag_values.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "net/http.h"

namespace tools {

base::Result<base::Millis> parse_duration(const char* flag, const std::string& text) {
    constexpr std::pair<std::string_view, double> kUnits[] = {
        {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}};
    constexpr double kLongest = 3.6e6 * 24 * 36500;  // a hundred years
    const base::Error bad = base::invalid_argument(
        fmt::format("{}: \"{}\" is no duration, such as 30s or 1h30m", flag, text));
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
    return base::Millis(static_cast<std::int64_t>(std::min(sum, kLongest)));
}

bool is_loopback(const std::string& host) {
    in_addr v4{};
    if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return (ntohl(v4.s_addr) >> 24) == 127;
    return host == "::1" || host == "localhost";
}

base::Status check_address(const std::string& text, const char* flag_name, bool insecure) {
    auto parsed = net::Endpoint::parse(text);
    if (!parsed)
        return base::invalid_argument(fmt::format("{}: {}", flag_name, parsed.error().message));
    if (insecure && !is_loopback(parsed->host))
        return base::invalid_argument(
            fmt::format("--insecure: {} is {}, which is not a loopback address", flag_name, text));
    return {};
}

base::Status check_file(const std::string& path, const char* flag_name) {
    if (path.empty())
        return base::invalid_argument(
            fmt::format("{} is needed (or --insecure, on loopback)", flag_name));
    std::error_code ec;
    if (!std::filesystem::is_regular_file(path, ec))
        return base::invalid_argument(fmt::format("{}: there is no file {}", flag_name, path));
    return {};
}

base::Status check_file_if_said(const std::string& path, const char* flag_name) {
    return path.empty() ? base::Status() : check_file(path, flag_name);
}

base::Status check_pair(const std::string& certificate, const std::string& key,
                        const std::string& name) {
    if (certificate.empty() && key.empty()) return {};
    TRY_VOID(check_file(certificate, (name + "-cert-file").c_str()));
    return check_file(key, (name + "-key-file").c_str());
}

}  // namespace tools
