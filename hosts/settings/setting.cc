#include "hosts/settings/setting.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <optional>

#include "api/quantity.h"
#include "base/ascii.h"
#include "base/check.h"
#include "base/duration.h"

namespace tools {

SettingTable::SettingTable(SettingGroups groups, Commands commands) {
    for (SettingGroups::Group& group : groups.all)
        for (SettingDeclaration& one : group.settings) {
            one.group = group.heading;
            if (one.traits.commands == 0) one.traits.commands = group.commands;
            if (!one.traits.harm.empty()) one.traits.scope = Scope::kCluster;
            if ((one.traits.commands & commands) == 0) continue;
            CHECK(find(one.name) == nullptr);
            settings_.push_back(std::move(one));
        }
}

const SettingDeclaration* SettingTable::find(std::string_view name) const {
    const auto found = std::ranges::find(settings_, name, &SettingDeclaration::name);
    return found == settings_.end() ? nullptr : &*found;
}

std::string shown_value(const SettingDeclaration* setting, const std::string& text) {
    // A URL setting may lack the scheme.
    const bool is_url = setting != nullptr && setting->value.type == "URL";
    const bool has_credentials = text.find('@', is_url ? 0 : text.find("://")) != std::string::npos;
    const bool is_secret = setting != nullptr && setting->traits.is_secret;
    return (is_secret && !text.empty()) || has_credentials ? "CLASSIFIED" : text;
}

namespace binding {

namespace {

using Formatter = std::string (*)(std::int64_t);
using Parser = std::optional<std::int64_t> (*)(const std::string&);

base::Error unexpected(std::string_view expected, const std::string& text) {
    return base::invalid_argument(fmt::format("expected {}, not {:?}", expected, text));
}

std::optional<std::int64_t> parse_number(const std::string& text) {
    char* end = nullptr;
    errno = 0;
    const std::int64_t value = std::strtoll(text.c_str(), &end, 0);
    if (text.empty() || errno != 0 || end != text.data() + text.size()) return std::nullopt;
    return value;
}

std::optional<std::int64_t> parse_size(const std::string& text) {
    if (const auto bytes = parse_number(text)) return bytes;
    const auto quantity = api::Quantity::parse(text);
    // The suffix m is a thousandth, and in a size it is a mistake for M.
    if (!quantity || text.ends_with('m') || std::abs(quantity->as_double()) > 9e18)
        return std::nullopt;
    return quantity->value();
}

std::optional<std::int64_t> parse_milliseconds(const std::string& text) {
    const auto parsed = base::parse_duration("", text);
    return parsed ? std::optional(parsed->count()) : std::nullopt;
}

// In the first unit that divides it.
std::string in_units(std::int64_t value,
                     std::initializer_list<std::pair<std::int64_t, const char*>> units) {
    for (const auto& [factor, unit] : units)
        if (value != 0 && value % factor == 0) return fmt::format("{}{}", value / factor, unit);
    return "0";
}

std::string number_text(std::int64_t value) {
    return std::to_string(value);
}

std::string size_text(std::int64_t bytes) {
    return in_units(bytes, {{1 << 30, "Gi"}, {1 << 20, "Mi"}, {1 << 10, "Ki"}, {1, ""}});
}

std::string duration_text(std::int64_t ms) {
    return in_units(ms, {{3'600'000, "h"}, {60'000, "m"}, {1000, "s"}, {1, "ms"}});
}

Binding bounded(const Integer& integer, const char* type, const char* expected, Parser parse,
                Formatter format) {
    const auto read = [=](const Texts& texts) -> base::Status {
        const auto value = parse(texts[0]);
        if (!value) return unexpected(expected, texts[0]);
        if (*value < integer.min) return unexpected("at least " + format(integer.min), texts[0]);
        if (*value > integer.max) return unexpected("at most " + format(integer.max), texts[0]);
        integer.set(*value);
        return {};
    };
    // A default outside of the bounds stands for a value that the help text explains.
    const auto show = [=] {
        return integer.get() < integer.min ? Texts() : Texts{format(integer.get())};
    };
    return {.field = integer.field, .type = type, .read = read, .show = show};
}

Binding limited_to(Texts choices, Binding value) {
    value.choices = choices;
    return checked(std::move(value), [choices = std::move(choices)](const std::string& text) {
        if (choices.empty() || std::ranges::count(choices, text) > 0) return base::Status();
        return base::Status(unexpected(fmt::format("one of {}", fmt::join(choices, ", ")), text));
    });
}

}  // namespace

Binding text(std::string& field, std::string type) {
    return {.field = &field,
            .type = std::move(type),
            .read = [&field](const Texts& texts) { return field = texts[0], base::Status(); },
            .show = [&field] { return field.empty() ? Texts() : Texts{field}; }};
}

Binding path(std::string& field) {
    return text(field, "PATH");
}

Binding one_of(std::string& field, Texts choices) {
    return limited_to(std::move(choices), text(field));
}

Binding toggle(bool& field) {
    const auto read = [&field](const Texts& texts) -> base::Status {
        constexpr std::string_view kOn[] = {"true", "t", "yes", "y", "on", "1"};
        constexpr std::string_view kOff[] = {"false", "f", "no", "n", "off", "0"};
        const std::string word = base::to_lower(texts[0]);
        const bool is_on = std::ranges::count(kOn, word) > 0;
        if (!is_on && std::ranges::count(kOff, word) == 0)
            return unexpected("true or false", texts[0]);
        field = is_on;
        return {};
    };
    return {.field = &field,
            .type = "",
            .shape = Binding::Shape::kSwitch,
            .read = read,
            .show = [&field] { return Texts{field ? "true" : "false"}; }};
}

Binding fraction(double& field, double min, double max) {
    const auto read = [&field, min, max](const Texts& texts) -> base::Status {
        const std::string& text = texts[0];
        char* end = nullptr;
        const double value = std::strtod(text.c_str(), &end);
        const bool is_within = value >= min && value <= max;
        if (text.empty() || end != text.data() + text.size() || !is_within)
            return unexpected(fmt::format("a number from {} to {}", min, max), text);
        field = value;
        return {};
    };
    const auto show = [&field] { return Texts{fmt::to_string(field)}; };
    return {.field = &field, .type = "FLOAT", .read = read, .show = show};
}

Binding repeated(Texts& field, std::string type) {
    return {.field = &field,
            .type = std::move(type),
            .shape = Binding::Shape::kRepeated,
            .read = [&field](const Texts& texts) { return field = texts, base::Status(); },
            .show = [&field] { return field; }};
}

Binding list(Texts& field, Texts choices) {
    Binding out = repeated(field, "LIST");
    out.shape = Binding::Shape::kList;
    return limited_to(std::move(choices), std::move(out));
}

Binding checked(Binding value, std::function<base::Status(const std::string&)> check) {
    value.read = [read = std::move(value.read),
                  check = std::move(check)](const Texts& texts) -> base::Status {
        for (const std::string& text : texts)
            TRY_VOID(check(text));
        return read(texts);
    };
    return value;
}

Binding number(const Integer& integer) {
    return bounded(integer, "INT", "a whole number", parse_number, number_text);
}

Binding size(const Integer& bytes) {
    return bounded(bytes, "SIZE", "a size such as 512Mi or 4Gi", parse_size, size_text);
}

Binding duration(const Integer& milliseconds) {
    Binding out = bounded(milliseconds, "DURATION", "a duration such as 30s or 1h30m",
                          parse_milliseconds, duration_text);
    // An empty text leaves the default.
    out.read = [read = out.read](const Texts& texts) {
        return texts[0].empty() ? base::Status() : read(texts);
    };
    return out;
}

}  // namespace binding

}  // namespace tools
