#include "hosts/migration/static_pods.h"

#include <fmt/format.h>

#include <filesystem>

#include "api/codec/yaml.h"
#include "base/file.h"
#include "hosts/node/host_api.h"

namespace tools {
namespace {

bool move_path(std::string* argument, std::string from, const std::string& to) {
    while (from.ends_with('/'))
        from.pop_back();
    const std::size_t at = argument->find('=') + 1;
    if (from.empty() || !(argument->substr(at) + "/").starts_with(from + "/")) return false;
    argument->replace(at, from.size(), to);
    return true;
}

bool is_system_ca_path(const std::string& path) {
    return path.starts_with("/etc/ssl") || path.starts_with("/etc/pki") ||
           path.find("/ca-certificates") != path.npos;
}

void resolve_mounts(const boost::json::value& pod, StaticPod* out) {
    std::map<std::string, std::string, std::greater<>> mounts;  // inner ones first
    for (const auto& mount : array_at(pod, "/spec/containers/0/volumeMounts"))
        for (const auto& volume : array_at(pod, "/spec/volumes")) {
            const std::string path = string_at(volume, "/hostPath/path");
            const std::string below = string_at(mount, "/subPath");
            if (!path.empty() && string_at(volume, "/name") == string_at(mount, "/name"))
                mounts[string_at(mount, "/mountPath")] = below.empty() ? path : path + "/" + below;
        }
    for (const auto& [inside, outside] : mounts)
        if (inside != outside && is_system_ca_path(inside))
            out->pod_only.push_back(fmt::format(
                "its mount of {} at {}; add those CAs to the host's trust store", outside, inside));
    for (std::string& argument : out->arguments)
        for (const auto& [inside, outside] : mounts)
            if (move_path(&argument, inside, outside)) break;
}

}  // namespace

std::vector<std::string> StaticPod::values(const std::string& flag) const {
    const std::string prefix = "--" + flag + "=";
    std::vector<std::string> out;
    for (const auto& argument : arguments)
        if (argument.starts_with(prefix)) out.push_back(argument.substr(prefix.size()));
    return out;
}

std::string StaticPod::value(const std::string& flag, const std::string& fallback) const {
    const auto all = values(flag);
    return all.empty() ? fallback : all.back();
}

void StaticPod::move_paths(const std::string& from, const std::string& to) {
    for (std::string& argument : arguments)
        move_path(&argument, from, to);
}

base::Result<StaticPod> StaticPods::read(const std::string& name) const {
    std::error_code ignored;
    const bool is_disabled = !std::filesystem::exists(folder(true) + name + ".yaml", ignored) &&
                             std::filesystem::exists(folder(false) + name + ".yaml", ignored);
    const std::string file = folder(!is_disabled) + name + ".yaml";
    TRY(const std::string text, base::read_file(file));
    TRY(const auto pod, in_context(api::parse_yaml(text), file));
    if (!string_at(pod, "/spec/containers/0/command/0").ends_with(name) ||
        array_at(pod, "/spec/containers").size() != 1)
        return base::invalid_argument(file + ": expected one container, with the command " + name);
    StaticPod out;
    out.image = string_at(pod, "/spec/containers/0/image");
    std::string variables;
    for (const auto& variable : array_at(pod, "/spec/containers/0/env")) {
        const std::string key = string_at(variable, "/name"), value = string_at(variable, "/value");
        const bool is_url = key == "HTTPS_PROXY" || key == "https_proxy";
        if (value.empty() || (!is_url && key != "NO_PROXY" && key != "no_proxy")) {
            variables += " " + key;
            continue;
        }
        if (value.find("$(") != value.npos)
            return base::invalid_argument(file + ": replace the variable in " + key);
        std::string& setting = out.proxy_settings[is_url ? "https-proxy" : "no-proxy"];
        if (setting.empty() || key.ends_with("PROXY")) setting = value;
    }
    if (!variables.empty()) out.pod_only.push_back("its environment variables" + variables);
    if (!array_at(pod, "/spec/hostAliases").empty())
        out.pod_only.emplace_back("its hostAliases; add them to /etc/hosts");
    auto& words = out.arguments;
    for (const char* list : {"/spec/containers/0/command", "/spec/containers/0/args"})
        for (const auto& item : array_at(pod, list)) {
            if (!item.is_string())
                return base::invalid_argument(fmt::format(
                    "{}: the argument {} is not a string; quote it", file, api::json_text(item)));
            const std::string word = string_at(item, "");
            if (word.find("$(") != word.npos)
                return base::invalid_argument(file + ": replace the variable in " + word);
            if (words.size() > 1 && !word.starts_with('-') && words.back().find('=') == word.npos)
                words.back() += "=" + word;
            else
                words.push_back(word);
        }
    words.erase(words.begin());
    resolve_mounts(pod, &out);
    out.move_paths(kKubernetesDirectory, directory_);
    return out;
}

std::vector<std::string> StaticPods::copies_of(const std::string& name) const {
    std::vector<std::string> out;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator(folder(true), ignored)) {
        const std::string file = entry.path().filename();
        if (file.starts_with('.') || file == name + ".yaml" || !entry.is_regular_file(ignored))
            continue;
        const auto pod = api::parse_yaml(base::read_file(entry.path()).value_or(""));
        if (pod && string_at(*pod, "/metadata/name") == name) out.push_back(entry.path());
    }
    return out;
}

base::Status StaticPods::set_enabled(const std::string& name, bool enabled) const {
    const std::string from = folder(!enabled) + name + ".yaml";
    TRY_VOID(base::make_directories(folder(enabled), 0700));
    if (::rename(from.c_str(), (folder(enabled) + name + ".yaml").c_str()) != 0)
        return errno == ENOENT ? base::Status() : base::errno_error(errno, "move " + from);
    TRY_VOID(base::sync_directory(folder(enabled)));
    return base::sync_directory(folder(!enabled));
}

}  // namespace tools
