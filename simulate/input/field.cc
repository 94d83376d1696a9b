#include "simulate/input/field.h"

#include <fmt/ranges.h>
#include <re2/re2.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "api/codec/json.h"
#include "api/codec/yaml_file.h"
#include "base/duration.h"
#include "base/file.h"

namespace simulate {

struct Field::File {
    std::string name;
    api::YamlDocument yaml;
    base::Status status;
};

base::Result<Field> Field::read(const std::string& file) {
    TRY(const std::string text, base::read_file(file));
    TRY(api::YamlDocument yaml, api::read_yaml_file(text, file));
    if (yaml.root.is_null()) return base::invalid_argument(file + " is empty");
    Field out = of(std::move(yaml.root), file);
    out.file_->yaml.lines = std::move(yaml.lines);
    return out;
}

Field Field::of(json::value root, const std::string& name) {
    Field out;
    out.file_ = std::make_shared<File>(File{name, {std::move(root)}});
    out.value_ = &out.file_->yaml.root;
    return out;
}

base::Status Field::status() const {
    return file_->status;
}

const json::value& Field::value() const {
    static const json::value kAbsent;
    return value_ != nullptr ? *value_ : kAbsent;
}

std::string Field::origin() const {
    return fmt::format("{}:{}{}", file_->name, file_->yaml.line_of(path_),
                       path_.empty() ? "" : ": " + path_.substr(1));
}

void Field::fail(std::string_view message) const {
    if (file_->status)
        file_->status = base::invalid_argument(fmt::format("{}: {}", origin(), message));
}

Field Field::child(const json::value* value, const std::string& suffix) const {
    Field out = *this;
    out.value_ = value;
    out.path_ += suffix;
    return out;
}

Field Field::operator[](const std::string& key) const {
    const auto* fields = value().if_object();
    return child(fields != nullptr ? fields->if_contains(key) : nullptr, "." + key);
}

Field Field::required(const std::string& key) const {
    Field out = (*this)[key];
    if (!out) out.fail("is required");
    return out;
}

void Field::allow(const std::vector<std::string_view>& keys) const {
    for (const auto& entry : map())
        if (const std::string key = entry.key(); std::ranges::count(keys, key) == 0)
            (*this)[key].fail(fmt::format("unknown field; use {}", fmt::join(keys, ", ")));
}

std::vector<Field> Field::items() const {
    if (!*this) return {};
    if (!value_->is_array()) return {*this};
    std::vector<Field> out;
    for (const auto& item : value_->get_array()) {
        out.push_back(child(&item, fmt::format("[{}]", out.size())));
        if (item.is_null()) out.back().fail("must not be empty");
    }
    return out;
}

std::string Field::text(const std::string& otherwise) const {
    if (const auto* found = value().if_string()) return std::string(*found);
    if (*this) fail("must be a string");
    return otherwise;
}

std::int64_t Field::integer(std::int64_t min, std::int64_t max, std::int64_t otherwise) const {
    if (const auto* n = value().if_int64(); n != nullptr && *n >= min && *n <= max) return *n;
    if (*this) fail(fmt::format("must be an integer from {} to {}", min, max));
    return otherwise;
}

double Field::number(double otherwise) const {
    boost::system::error_code ec;
    if (const auto n = value().to_number<double>(ec); !ec && n >= 0 && n <= 1e9) return n;
    if (*this) fail("must be a number from 0 to a billion");
    return otherwise;
}

bool Field::boolean() const {
    if (*this && !value_->is_bool()) fail("must be true or false");
    return value() == true;
}

base::Millis Field::duration(base::Millis otherwise) const {
    if (!*this) return otherwise;
    return take(parse_scenario_time("invalid value",
                                    value_->is_string() ? text() : api::json_text(*value_)));
}

json::object Field::map() const {
    if (const auto* found = value().if_object()) return *found;
    if (*this) fail("must be a map");
    return {};
}

std::string Field::path() const {
    if (!*this) return {};
    const auto out = std::filesystem::path(file_->name).parent_path() / text();
    if (std::error_code ec; !std::filesystem::exists(out, ec))
        fail(out.string() + " does not exist");
    return out;
}

base::Result<base::Millis> parse_scenario_time(const char* what, const std::string& text) {
    static const RE2 kDays(R"((\d{1,9}(?:\.\d+)?)d(\d.*)?)");
    std::string in_hours = text;
    if (double days = 0; RE2::FullMatch(text, kDays, &days, &in_hours))
        in_hours = fmt::format("{:f}h{}", days * 24, in_hours);
    TRY(const base::Millis out, base::parse_duration(what, in_hours));
    if (out <= std::chrono::days(366)) return out;
    return base::invalid_argument(fmt::format("{}: {} is longer than a year", what, text));
}

}  // namespace simulate
