// Versions of semver.org: Kubernetes' library.

#include <charconv>

#include "api/schema/cel/functions.h"
#include "api/schema/cel/opaque.h"

namespace api::cel {
namespace {

using Int = std::int64_t;

struct Version {
    std::uint64_t numbers[3] = {0, 0, 0};
    std::vector<std::string> pre;  // identifiers behind '-'
    bool operator==(const Version&) const = default;
};

constexpr char kSemver[] = "kubernetes.Semver";
using Semver = Of<Version, kSemver>;

bool is_digits(std::string_view s) {
    return !s.empty() && s.find_first_not_of("0123456789") == std::string_view::npos;
}

// Identifiers between dots; nullopt where one is none.
std::optional<std::vector<std::string>> identifiers(std::string_view text, bool numbers_strict) {
    std::vector<std::string> out;
    for (;;) {
        const auto dot = text.find('.');
        const std::string_view part = text.substr(0, dot);
        const bool letters =
            part.find_first_not_of(
                "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-") ==
            std::string_view::npos;
        if (part.empty() || !letters) return std::nullopt;
        if (numbers_strict && is_digits(part) && part.size() > 1 && part[0] == '0')
            return std::nullopt;
        out.emplace_back(part);
        if (dot == std::string_view::npos) return out;
        text.remove_prefix(dot + 1);
    }
}

// "v1.02" becomes "1.2.0". A short version with a suffix, such as "1.2-a", stays invalid.
std::string normalized_version(std::string_view text) {
    if (text.starts_with('v')) text.remove_prefix(1);
    std::string out;
    for (int i = 0; i < 3; ++i) {
        std::string_view part = i < 2 ? text.substr(0, text.find('.')) : text;
        const bool is_last = part.size() == text.size();
        if (is_last && i < 2 && part.find_first_of("+-") != std::string_view::npos) return {};
        text = is_last ? "0" : text.substr(part.size() + 1);
        if (i > 0) out += '.';
        if (part.size() > 1) {
            part.remove_prefix(std::min(part.find_first_not_of('0'), part.size()));
            if (!is_digits(part.substr(0, 1))) out += '0';
        }
        out += part;
    }
    return out;
}

std::optional<Version> parse(std::string_view text) {
    Version out;
    const auto plus = text.find('+');
    if (plus != std::string_view::npos && !identifiers(text.substr(plus + 1), false))
        return std::nullopt;
    text = text.substr(0, plus);
    if (const auto dash = text.find('-'); dash != std::string_view::npos) {
        auto pre = identifiers(text.substr(dash + 1), true);
        if (!pre) return std::nullopt;
        out.pre = std::move(*pre);
        text = text.substr(0, dash);
    }
    for (int i = 0; i < 3; ++i) {
        const auto dot = text.find('.');
        const std::string_view part = text.substr(0, dot);
        const auto read = std::from_chars(part.data(), part.data() + part.size(), out.numbers[i]);
        if (!is_digits(part) || read.ec != std::errc()) return std::nullopt;
        if (part.size() > 1 && part[0] == '0') return std::nullopt;
        if (dot == std::string_view::npos)
            return i == 2 ? std::optional(std::move(out)) : std::nullopt;
        text.remove_prefix(dot + 1);
    }
    return std::nullopt;
}

int order(std::string_view a, std::string_view b) {
    const bool a_number = is_digits(a), b_number = is_digits(b);
    if (a_number != b_number) return a_number ? -1 : 1;
    if (a_number && a.size() != b.size()) return a.size() < b.size() ? -1 : 1;
    return a < b ? -1 : a > b ? 1 : 0;
}

int order(const Version& a, const Version& b) {
    for (int i = 0; i < 3; ++i)
        if (a.numbers[i] != b.numbers[i]) return a.numbers[i] < b.numbers[i] ? -1 : 1;
    // A version is before its release.
    if (a.pre.empty() != b.pre.empty()) return a.pre.empty() ? 1 : -1;
    for (std::size_t i = 0; i < std::min(a.pre.size(), b.pre.size()); ++i)
        if (const int o = order(a.pre[i], b.pre[i]); o != 0) return o;
    return a.pre.size() < b.pre.size() ? -1 : a.pre.size() > b.pre.size() ? 1 : 0;
}

std::optional<Version> from(Arguments args) {
    if (args.size() > 1 && args[1].is_true()) return parse(normalized_version(args[0].text()));
    return parse(args[0].text());
}
Value semver(Arguments args) {
    const auto v = from(args);
    return v ? Semver::make(*v)
             : Value::error("No Major.Minor.Patch elements found in \"" +
                            std::string(args[0].text()) + "\"");
}
Value is_semver(Arguments args) {
    return from(args).has_value();
}
int order(Arguments args) {
    return order(Semver::get(args[0]), Semver::get(args[1]));
}
template <int I>
Value number(Arguments args) {
    return static_cast<Int>(Semver::get(args[0]).numbers[I]);
}

constexpr Function kFunctions[] = {
    {"semver(string): kubernetes.Semver", semver},
    {"semver(string, bool): kubernetes.Semver", semver},
    {"isSemver(string): bool", is_semver},
    {"isSemver(string, bool): bool", is_semver},
    {"(kubernetes.Semver).major(): int", number<0>},
    {"(kubernetes.Semver).minor(): int", number<1>},
    {"(kubernetes.Semver).patch(): int", number<2>},
    {"(kubernetes.Semver).isGreaterThan(kubernetes.Semver): bool",
     [](Arguments args) -> Value { return order(args) > 0; }},
    {"(kubernetes.Semver).isLessThan(kubernetes.Semver): bool",
     [](Arguments args) -> Value { return order(args) < 0; }},
    {"(kubernetes.Semver).compareTo(kubernetes.Semver): int",
     [](Arguments args) -> Value { return Int{order(args)}; }},
};

}  // namespace

std::span<const Function> semver_functions() {
    return kFunctions;
}

}  // namespace api::cel
