#include "hosts/settings/reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>

#include "base/check.h"
#include "hosts/settings/migrations.h"
#include "hosts/system/errors.h"
#include "hosts/upstream_flags/table.h"

namespace tools {

namespace {

// Without empty items, and split where the setting is a list with commas.
Texts items_of(const Binding& value, Texts texts) {
    if (!value.is_list()) return texts;
    if (value.shape == Binding::Shape::kList)
        for (const std::string& text : std::exchange(texts, {}))
            for (const auto item : hosts::upstream_flags::split_fields(text, ','))
                texts.push_back(boost::trim_copy(std::string(item)));
    std::erase(texts, "");
    return texts;
}

base::Result<Texts> texts_of(const Setting& entry, const Binding& value) {
    const auto problem = [&](const char* text) { return base::invalid_argument(entry.key + text); };
    if (entry.is_null && value.is_list()) return Texts();
    if (entry.is_null) return problem(" has no value");
    if (entry.values.size() != 1 && !value.is_list()) return problem(" takes exactly one value");
    Texts out;
    for (const auto& text : entry.values) {
        if (!text)
            return problem(value.is_list() ? " takes a list of plain values"
                                           : " takes a plain value");
        out.push_back(*text);
    }
    return items_of(value, std::move(out));
}

// The value of NAME for the one of no-NAME.
base::Result<Texts> negated(const std::string& key, const Texts& texts) {
    bool is_on = false;
    TRY_VOID(in_context(binding::toggle(is_on).read(texts), key));
    return Texts{is_on ? "false" : "true"};
}

// Gives an entry with upstream's name ours. False if it has no effect.
base::Result<bool> translate_entry(hosts::upstream_flags::FlagAdapter& upstream, Setting* entry) {
    Texts texts;
    for (const auto& value : entry->values) {
        if (!value) return base::invalid_argument(entry->key + " takes plain values");
        texts.push_back(*value);
    }
    TRY(const auto own, upstream.adapt(entry->key, fmt::to_string(fmt::join(texts, ","))));
    *entry = {own.key, entry->line, false, {own.value}};
    return !own.key.empty();
}

base::Error unknown_key(const SettingTable& table, const std::string& key, std::string hint) {
    std::string meant = key;
    std::ranges::replace(meant, '_', '-');
    meant.erase(0, meant.find_first_not_of('-'));
    if (table.find(meant) != nullptr) hint = "did you mean " + meant + "?";
    return base::invalid_argument(fmt::format("unknown key {:?}; {}", key, hint));
}

base::Error at(const std::string& origin, const base::Error& error) {
    return origin.empty() ? error : error.with_context(origin);
}

}  // namespace

SettingReader::SettingReader(SettingTable table, Options options)
    : table_(std::move(table)),
      options_(std::move(options)),
      upstream_(options_.upstream, [this](const std::string& name) {
          return name == "config" || name == "help" || table_.find(name) != nullptr;
      }) {}

void SettingReader::add(const std::string& name, GivenSetting setting) {
    const SettingDeclaration* declaration = table_.find(name);
    CHECK(declaration != nullptr);
    setting.values = items_of(declaration->value, std::move(setting.values));
    given_.try_emplace(name, std::move(setting));
}

base::Status SettingReader::add_file(const Settings& file, const std::string& source) {
    GivenSettings found;
    for (const Setting& entry : file.entries) {
        const std::string origin =
            entry.line == 0 ? source : fmt::format("{}:{}", source, entry.line);
        if (const auto added = add_entry(entry, origin, &found); !added)
            return at(origin, added.error());
    }
    given_.merge(found);
    return {};
}

base::Status SettingReader::add_entry(Setting entry, const std::string& origin,
                                      GivenSettings* file) {
    if (upstream_.adapts(entry.key)) {
        TRY(const bool has_effect, translate_entry(upstream_, &entry));
        if (!has_effect) return {};
    }
    const SettingDeclaration* setting = table_.find(entry.key);
    const bool is_negated = setting == nullptr && entry.key.starts_with("no-");
    if (is_negated) setting = table_.find(entry.key.substr(3));
    if (setting == nullptr || (is_negated && setting->value.shape != Binding::Shape::kSwitch)) {
        if (!is_strict()) return {};
        return unknown_key(table_, entry.key, options_.unknown_key_hint);
    }
    if (!is_strict()) migrate_setting(&entry);
    auto texts = texts_of(entry, setting->value);
    if (texts && is_negated) texts = negated(entry.key, *texts);
    if (!texts) return texts.error();
    const GivenSetting& first =
        file->try_emplace(setting->name, GivenSetting{*texts, origin}).first->second;
    if (first.values == *texts) return {};
    const auto colon = first.origin.rfind(':');
    return base::invalid_argument(fmt::format(
        "{} has a different value {}; remove one of the two", setting->name,
        entry.line == 0 ? "under another name" : "on line " + first.origin.substr(colon + 1)));
}

base::Status SettingReader::apply() const {
    for (const SettingDeclaration& setting : table_.all()) {
        const auto found = given_.find(setting.name);
        if (found == given_.end()) continue;
        const auto done = apply(setting, found->second.values);
        const Scope scope = setting.traits.scope;
        const bool is_essential = scope == Scope::kCluster || scope == Scope::kHost;
        if (!done && (is_essential || is_strict())) return at(found->second.origin, done.error());
    }
    return {};
}

base::Status SettingReader::apply(const SettingDeclaration& setting, const Texts& values) const {
    const std::string name = options_.dashes + setting.name;
    if (values.empty() && setting.traits.needs_item)
        return base::invalid_argument(name + " must not be empty");
    for (const std::string& other : setting.traits.excludes)
        if (given_.contains(other))
            return base::invalid_argument(
                fmt::format("{} excludes {}{}", name, options_.dashes, other));
    CHECK(setting.value.is_list() || values.size() == 1);
    return in_context(setting.value.read(values), name);
}

base::Error with_origin(const base::Error& error, const GivenSettings& given) {
    constexpr std::string_view kNameChars = "abcdefghijklmnopqrstuvwxyz0123456789-";
    const std::string_view text = error.message;
    for (auto start = text.find("--"); start != text.npos; start = text.find("--", start + 2)) {
        const std::string_view rest = text.substr(start + 2);
        const auto found = given.find(rest.substr(0, rest.find_first_not_of(kNameChars)));
        if (found != given.end()) return at(found->second.origin, error);
    }
    return error;
}

}  // namespace tools
