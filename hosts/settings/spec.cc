#include "hosts/settings/spec.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <filesystem>
#include <set>

#include "api/codec/quote.h"
#include "api/codec/yaml.h"
#include "apiserver/admission/entries.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/file.h"
#include "base/sha256.h"
#include "hosts/keys/host_files.h"
#include "hosts/settings/config_lines.h"
#include "hosts/settings/config_reader.h"
#include "hosts/settings/settings.h"
#include "hosts/system/aliases.h"
#include "hosts/system/text.h"

namespace tools {

namespace {

// The keyring is one datastore value.
constexpr std::size_t kMaxSpecBytes = std::size_t{256} << 10;
constexpr std::string_view kFileNameChars =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

std::string setting_line(const std::string& key, std::vector<std::string> values) {
    for (auto& value : values)
        value = api::json_quote(value);
    if (values.size() == 1) return key + ": " + values[0];
    return fmt::format("{}: [{}]", key, fmt::join(values, ", "));
}

bool parses_as(const std::string& text, const Spec& spec) {
    const auto parsed = parse_spec(text, "");
    return parsed && *parsed == spec;
}

Spec files_of(Spec spec) {
    std::erase_if(spec, [](const auto& entry) { return !entry.first.starts_with(kSpecFiles); });
    return spec;
}

std::string files_directory(const Spec& spec, const std::string& directory) {
    base::Sha256 digest;
    for (const auto& [key, values] : files_of(spec))
        for (const auto& content : values)
            digest.add(key + '\0' + content + '\0');
    return directory + kInstalledFiles + base::hex_encode(digest.finish()).substr(0, 16) + "/";
}

base::Status check_file_entry(const std::string& key, const std::vector<std::string>& values) {
    const std::string name = key.substr(kSpecFiles.size());
    if (name.empty() || name[0] == '.' || name.find_first_not_of(kFileNameChars) != name.npos)
        return base::invalid_argument(
            key +
            ": a file name consists of letters, digits and . _ -, and does not begin with a dot");
    if (values.size() != 1) return base::invalid_argument(key + " takes the file's text");
    return {};
}

// Its text is the user's objects, in which $FILES/ may belong to a script.
bool is_manifest(const Spec& spec, const std::string& key) {
    return ("," + spec_file(spec, "manifests") + ",").find("," + key + ",") != std::string::npos;
}

// Whether a file is a YAML mapping, or has at most comments before its second document.
bool is_yaml_file(const std::string& text) {
    const auto first = api::parse_yaml(text);
    return first && (first->is_object() || first->is_null());
}

// The parts of a file that can name another one, which its comments cannot.
std::string without_comments(const std::string& text) {
    if (is_yaml_file(text))
        if (const auto documents = api::parse_yaml_documents(text))
            return api::json_text(json::array(documents->begin(), documents->end()));
    std::string out;
    for (const std::string& line : lines_of(text))
        if (!base::trim(line).starts_with('#')) out += line + "\n";
    return out;
}

// The key of a file that is used but not defined, or "".
std::string undefined_file(const Spec& spec) {
    for (const auto& [key, values] : spec) {
        if (is_manifest(spec, key)) continue;
        std::string text = comma_separated(values);
        if (key.starts_with(kSpecFiles)) text = without_comments(text);
        for (auto at = text.find(kSpecFiles); at != text.npos; at = text.find(kSpecFiles, at + 1)) {
            const auto end = text.find_first_not_of(kFileNameChars, at + kSpecFiles.size());
            if (std::string file = text.substr(at, end - at); !spec.contains(file)) return file;
        }
    }
    return "";
}

// One of the two texts has been edited, and nothing tells which.
base::Status check_file_beside(const std::string& path, const std::string& key,
                               const std::string& defined) {
    // A YAML block keeps neither the kind of its line ends nor their number at its end.
    const auto lines = [](std::string text) {
        std::erase(text, '\r');
        return text.erase(text.find_last_not_of('\n') + 1);
    };
    const auto beside = fs::path(path).replace_filename(key.substr(kSpecFiles.size()));
    if (std::error_code ec; !fs::is_regular_file(beside, ec) || fs::equivalent(beside, path, ec))
        return {};
    TRY(const std::string text, base::read_file(beside));
    if (lines(text) == lines(defined)) return {};
    return base::invalid_argument(
        fmt::format("{} would not be applied, because {} has another text under {}. To use the "
                    "file, delete that entry. If the entry is right, delete the file",
                    beside.string(), path, key));
}

}  // namespace

bool agree_on(const Spec& a, const Spec& b, const std::string& key) {
    return a.contains(key) == b.contains(key) && (!a.contains(key) || a.at(key) == b.at(key));
}

void copy_setting(const Spec& from, const std::string& key, Spec* to) {
    to->erase(key);
    if (from.contains(key)) to->insert(*from.find(key));
}

base::Result<Spec> parse_spec(std::string_view text, std::string_view source) {
    TRY(const Settings settings, parse_settings(text, source));
    Spec out;
    for (const Setting& entry : settings.entries) {
        const std::string where = fmt::format("{}:{}: {}", source, entry.line, entry.key);
        std::vector<std::string> values;
        for (const auto& value : entry.values) {
            if (!value) return base::invalid_argument(where + " takes a plain value or a list");
            values.push_back(*value);
        }
        out[entry.key] = std::move(values);
    }
    return out;
}

std::vector<std::string> spec_lines(const Spec& spec) {
    std::vector<std::string> out;
    for (const auto& [key, values] : spec)
        out.push_back(setting_line(key, values));
    return out;
}

std::string spec_text(const Spec& spec) {
    if (spec.empty()) return "# No settings.\n";
    std::string settings, files;
    for (const auto& [key, values] : spec) {
        std::string text = setting_line(key, values) + "\n";
        const std::string plain = key + ": " + comma_separated(values) + "\n";
        if (parses_as(plain, {{key, values}})) text = plain;
        if (values.size() == 1 && values[0].ends_with('\n')) {
            std::string block = boost::replace_all_copy(key + ": |\n" + values[0], "\n", "\n  ");
            block.resize(block.size() - 2);
            if (parses_as(block, {{key, values}})) text = block;
        }
        (key.starts_with(kSpecFiles) ? files : settings) += text;
    }
    return settings + files;
}

base::Result<Spec> read_overrides(const std::string& directory) {
    const std::string path = directory + "/" + kOverridesFile;
    const auto text = base::read_file(path);
    if (!text && text.error().code != base::Code::kNotFound) return text.error();
    TRY(Spec out, parse_spec(text.value_or(""), path));
    for (const auto& [key, values] : out)
        if (is_per_host(key) || scope_of(key) == Scope::kCluster)
            return base::invalid_argument(
                fmt::format("{}: {} belongs in {}", path, key,
                            is_per_host(key) ? "config.yaml" : "the cluster specification"));
    return out;
}

base::Status check_spec_files(const Spec& spec) {
    for (const auto& [key, values] : files_of(spec)) {
        const std::string text = comma_separated(values);
        // One that nothing names may have left the manifests.
        const bool is_named = std::ranges::any_of(spec, [name = key](const auto& other) {
            return comma_separated(other.second).find(name) != std::string::npos;
        });
        if (is_manifest(spec, key))
            TRY_VOID(api::read_yaml_documents(text, key));
        else if (is_named && is_yaml_file(text))
            TRY_VOID(api::read_yaml_file(text, key, {.keeps_text = true}));
    }
    const std::string admission = spec_file(spec, "admission-control-config-file");
    const auto file = api::parse_yaml(spec_file(spec, admission));
    const auto entries = apiserver::check_plugin_entries(file.value_or(nullptr));
    return entries ? entries : entries.error().with_context(admission);
}

base::Result<Spec> read_spec(const std::string& path) {
    TRY(const std::string text, base::read_file(path));
    return read_spec(path, text);
}

base::Result<Spec> read_spec(const std::string& path, const std::string& text) {
    TRY(Spec spec, parse_spec(text, path));
    // As a failed `coxctl config get >FILE` leaves it.
    if (text.find_first_not_of(" \r\n") == text.npos)
        return base::invalid_argument(path + " is empty; to remove all settings, write {} in it");
    for (auto key = undefined_file(spec); !key.empty(); key = undefined_file(spec)) {
        TRY_VOID(check_file_entry(key, {""}));
        const auto content =
            base::read_file(fs::path(path).replace_filename(key.substr(kSpecFiles.size())));
        if (!content) return content.error().with_context(path + ": " + key);
        spec[key] = {*content};
    }
    std::size_t bytes = 0;
    for (const auto& [key, values] : spec) {
        if (key.starts_with(kSpecFiles)) {
            TRY_VOID(check_file_entry(key, values));
            TRY_VOID(check_file_beside(path, key, values[0]));
        }
        if (is_per_host(key))
            return base::invalid_argument(
                path + ": " + key + " differs between nodes; set it in each node's config.yaml");
        const std::string line = setting_line(key, values);
        if (!parses_as(line, {{key, values}}))
            return base::invalid_argument(path + ": " + key + " is not UTF-8 text");
        bytes += line.size();
    }
    if (bytes > kMaxSpecBytes)
        return base::invalid_argument(path + " and its files exceed 256 KiB");
    TRY_VOID(check_settings_text(text, path));
    TRY_VOID(check_spec_files(spec));
    return spec;
}

bool is_per_host(std::string_view key) {
    return scope_of(key) == Scope::kHost;
}

bool may_differ(std::string_view key) {
    return is_per_host(key) || scope_of(key) == Scope::kLocal;
}

base::Result<api::Release> release_of(const Spec& spec) {
    Spec one;
    copy_setting(spec, kReleaseKey, &one);
    TRY(const Config config, config_of(one));
    return config.release;
}

std::string show_setting(const Spec& spec, const std::string& key) {
    if (!spec.contains(key)) return "unset";
    const std::string value = comma_separated(spec.at(key));
    if (key.starts_with(kSpecFiles)) return fmt::format("({} bytes)", value.size());
    // A misspelled key may have been meant for a secret.
    if (server_setting(key) == nullptr &&
        !ConfigReader(subcommand::kServer, "server").add_spec({*spec.find(key)}, ""))
        return "CLASSIFIED";
    return shown_value(server_setting(key), value);
}

std::string spec_file(const Spec& spec, const std::string& key) {
    return spec.contains(key) ? comma_separated(spec.at(key)) : "";
}

std::vector<std::string> differing_keys(const Spec& a, const Spec& b) {
    std::set<std::string> keys;
    for (const Spec* side : {&a, &b})
        for (const auto& [key, values] : *side)
            if (!agree_on(a, b, key)) keys.insert(key);
    return {keys.begin(), keys.end()};
}

bool differ_only_in_manifests(Spec a, Spec b) {
    std::vector<std::string> keys{"manifests"};
    for (const Spec* side : {&a, &b})
        for (const auto& [key, values] : files_of(*side))
            if (is_manifest(*side, key)) keys.push_back(key);
    for (const std::string& key : keys) {
        a.erase(key);
        b.erase(key);
    }
    // Another setting may name one of those files too.
    return a == b && undefined_file(a).empty();
}

Spec default_settings(const NodePaths& node) {
    return {{"service-account-issuer", {"https://kubernetes.default.svc.cluster.local"}},
            {"snapshot-dir", {node.state + "/snapshots"}},
            {"snapshot-schedule", {"0 */12 * * *"}},
            // Long enough for load balancers to move the clients.
            {"shutdown-delay-duration", {"2s"}}};
}

Spec resolve_spec(const Spec& spec, const NodePaths& node) {
    Spec out = default_settings(node);
    if (spec.contains(kPodNetworkKey))
        out.insert({{"allocate-node-cidrs", {"true"}}, {"cluster-cidr", {"10.244.0.0/16"}}});
    if (node.is_adopted)
        for (const auto& [key, file] : hosts::HostFiles(node.directory).adopted_settings())
            out[key] = {file};
    const std::string files = files_directory(spec, node.directory);
    for (auto [key, values] : spec) {
        if (key.starts_with(kSpecFiles)) continue;
        for (auto& value : values)
            boost::replace_all(value, kSpecFiles, files);
        out[key] = values;
    }
    return out;
}

base::Status install_spec_files(const Spec& spec, const std::string& directory) {
    const std::string files = files_directory(spec, directory);
    for (const auto& [key, values] : files_of(spec)) {
        TRY_VOID(check_file_entry(key, values));
        const std::string path = files + key.substr(kSpecFiles.size());
        std::string content = values[0];
        if (!is_manifest(spec, key)) boost::replace_all(content, kSpecFiles, files);
        if (const auto present = base::read_file(path); present && *present == content) continue;
        TRY_VOID(base::make_directories(files, 0700));
        TRY_VOID(base::write_file_atomic(path, content, 0600));
        TRY_VOID(base::sync_directory(directory + kInstalledFiles));
    }
    return {};
}

void remove_unused_spec_files(const std::string& directory, std::string_view config) {
    std::error_code ignored;
    for (const auto& entry : fs::directory_iterator(directory + kInstalledFiles, ignored))
        if (config.find(entry.path().filename().string()) == config.npos)
            fs::remove_all(entry.path(), ignored);
    fs::remove(directory + kInstalledFiles, ignored);
}

base::Result<std::string> merge_spec(std::string config, const SpecChange& change) {
    TRY(Spec wanted, parse_spec(config, "config.yaml"));
    for (const auto& key : differing_keys(change.from, change.to)) {
        if (is_per_host(key) || !agree_on(wanted, change.from, key)) continue;
        config = without_key(config, key);
        wanted.erase(key);
        if (change.to.contains(key)) {
            wanted[key] = change.to.at(key);
            config += spec_text({{key, wanted[key]}});
        }
        if (!parses_as(config, wanted))
            return base::invalid_argument(
                "cannot edit " + key +
                " in config.yaml; write the file as UTF-8, with one \"key: value\" on each line");
    }
    return config;
}

}  // namespace tools
