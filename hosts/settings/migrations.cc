#include "hosts/settings/migrations.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <functional>
#include <set>

#include "base/ascii.h"
#include "base/file.h"
#include "hosts/settings/spec.h"
#include "hosts/settings/table.h"
#include "hosts/settings/trial.h"
#include "hosts/system/text.h"

namespace tools {

namespace {

std::string migrated_switch(const std::string& text) {
    if (bool ignored = false; binding::toggle(ignored).read({text})) return text;
    const std::string word = base::to_lower(text);
    if (word.empty() || word == "+" || word == "enable") return "true";
    if (word == "-" || word == "disable") return "false";
    char* end = nullptr;
    const long long number = std::strtoll(word.c_str(), &end, 0);
    if (*end != '\0') return text;
    return number > 0 ? "true" : "false";
}

std::string migrated_value(std::string_view key, const std::string& text) {
    const SettingDeclaration* setting = server_setting(key.substr(key.starts_with("no-") ? 3 : 0));
    if (setting == nullptr) return text;
    if (setting->value.shape == Binding::Shape::kSwitch) return migrated_switch(text);
    const bool is_number = setting->value.type == "INT" || setting->value.type == "SIZE";
    return is_number && text.empty() ? "0" : text;
}

// Comments out each entry whose key an earlier line has, if `is_stale` for its first line.
base::Status comment_out_repeated_keys(
    const std::string& file, const std::function<bool(const std::string& line)>& is_stale) {
    TRY(const std::string before, base::read_file(file));

    std::set<std::string> keys;
    std::string after;
    bool is_repeated = false;
    bool changed = false;
    for (const std::string& line : lines_of(before)) {
        if (!line.empty() && std::isalpha(static_cast<unsigned char>(line[0])) != 0) {
            is_repeated = !keys.insert(line.substr(0, line.find(':'))).second && is_stale(line);
            if (is_repeated)
                fmt::print(stderr, "{}: commented out \"{}\", which an earlier line overrides\n",
                           file, line);
        }
        changed = changed || is_repeated;
        after += (is_repeated && !line.empty() ? "# " : "") + line + "\n";
    }
    return changed ? base::write_file_atomic(file, after, 0600) : base::Status();
}

}  // namespace

base::Result<Spec> spec_from_lines(const std::vector<std::string>& lines) {
    Spec out;
    for (const auto& line : lines) {
        TRY(Spec one, parse_spec(line, "the cluster's settings"));
        out.merge(one);
    }
    for (auto& [key, values] : out)
        if (values.size() == 1) values[0] = migrated_value(key, values[0]);
    return out;
}

void migrate_setting(Setting* entry) {
    if (entry->values.size() != 1) return;
    if (auto& value = entry->values[0]) value = migrated_value(entry->key, *value);
}

void migrate_copied_settings(const hosts::HostFiles& host, Settings* config) {
    for (Setting& entry : config->entries) {
        Setting migrated = entry;
        migrate_setting(&migrated);
        if (migrated.values == entry.values) continue;
        const auto keyring = host.open_keyring();
        const auto stored = keyring ? spec_from_lines(keyring->settings) : Spec();
        if (stored && stored->contains(entry.key) &&
            spec_file(*stored, entry.key) == migrated.values[0])
            entry = std::move(migrated);
    }
}

base::Status migrate_config_file(const hosts::HostFiles& host, const std::string& file) {
    TRY(const hosts::Keyring keyring, host.open_keyring());
    // The releases that accepted a repeated key wrote no such certificate. Their `init --set` also
    // put repeated keys into the keyring, from which a node that joins copies them.
    const bool is_upgrade = !base::read_file(host.kubelet_client());
    return comment_out_repeated_keys(file, [&](const std::string& line) {
        return is_upgrade || std::ranges::count(keyring.settings, line) > 0;
    });
}

void migrate_applied_spec(const std::string& directory, const std::string& running,
                          AppliedSpec* applied) {
    // Only a specification names these files, so another value is no manual edit.
    Spec missed = applied->bases[0];
    for (const auto& [key, values] : parse_spec(running, "").value_or(Spec()))
        if (comma_separated(values).starts_with(directory + kInstalledFiles)) missed[key] = values;
    if (missed != applied->bases[0]) applied->bases.push_back(std::move(missed));
    // A rollout that records nothing has restarted the node into this release.
    if (ConfigTrial(directory).patience())
        applied->extend({}, running, applied->bases[0], AppliedSpec::kUnrecorded);
}

std::string old_restore_record(const std::string& state) {
    return state + "/restore.unfinished";
}

void migrate_restore_record(const std::string& state, const std::string& node,
                            std::vector<std::string>* record) {
    const auto text = base::read_file(old_restore_record(state));
    if (!text || !record->empty()) return;
    const auto end = text->find('\n');
    *record = {text->substr(0, end), text->substr(end + 1), node};
}

base::Status migrate_local_config_files(const std::string& kubelet_client_key,
                                        const std::vector<std::string>& files) {
    // The releases whose --set repeated keys wrote no such key.
    if (base::read_file(kubelet_client_key)) return {};
    for (const std::string& file : files)
        TRY_VOID(comment_out_repeated_keys(file, [](const auto&) { return true; }));
    return {};
}

std::string migrate_cluster_origin(const std::string& directory) {
    const std::string file = directory + "/m1/config.yaml";
    const auto config = parse_settings(base::read_file(file).value_or(""), file);
    const std::string data = config ? config->text("data-dir") : "";
    constexpr std::string_view kEnd = "/m1/data";
    return data.ends_with(kEnd) ? data.substr(0, data.size() - kEnd.size()) : directory;
}

}  // namespace tools
