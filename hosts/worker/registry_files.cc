#include <fmt/format.h>

#include <set>

#include "api/codec/quote.h"
#include "hosts/worker/programs.h"

namespace tools {

namespace {

// Images name it docker.io, and containerd connects to this host.
constexpr const char* kDockerHub = "registry-1.docker.io";

// The lines of hosts.toml for one host. It adds the CA that they name to `files`.
std::string tls_lines(const Registries& registries, const std::string& host,
                      std::map<std::string, std::string>* files) {
    const auto found = registries.hosts.find(host);
    if (found == registries.hosts.end()) return "";
    std::string out = found->second.skips_verification ? "skip_verify = true\n" : "";
    if (found->second.ca.empty()) return out;
    (*files)[host + "/ca.crt"] = found->second.ca;
    return out + fmt::format("ca = {}\n", api::json_quote("../" + host + "/ca.crt"));
}

// Without it, containerd would append /v2 to a mirror's own path.
const char* path_line(const std::string& url) {
    const std::size_t slash = url.find('/', url.find("//") + 2);
    return url.find_first_not_of('/', slash) == url.npos ? "" : "override_path = true\n";
}

}  // namespace

std::map<std::string, std::string> registry_files(const Registries& registries) {
    std::map<std::string, std::string> out;
    for (const auto& [host, access] : registries.hosts)
        if (std::string lines = tls_lines(registries, host, &out); !lines.empty())
            // containerd 1 rejects a file without this table.
            out[host + "/hosts.toml"] = lines + "[host]\n";
    for (const auto& [registry, urls] : registries.mirrors) {
        std::string text = tls_lines(registries, registry, &out);
        std::set<std::string> seen;
        for (const std::string& url : urls)
            if (seen.insert(url).second)
                text += fmt::format("[host.{}]\ncapabilities = [\"pull\", \"resolve\"]\n{}{}",
                                    api::json_quote(url), path_line(url),
                                    tls_lines(registries, mirror_host(url), &out));
        out[registry + "/hosts.toml"] = text;
    }
    return out;
}

std::string registry_credentials(const Registries& registries, const std::string& plugin) {
    auto hosts = registries.hosts;
    if (hosts.contains("docker.io")) hosts.emplace(kDockerHub, hosts.at("docker.io"));
    std::string out;
    for (const auto& [host, access] : hosts)
        if (!access.username.empty())
            out += fmt::format(
                "[plugins.\"{}\".registry.configs.{}.auth]\nusername = {}\npassword = {}\n", plugin,
                api::json_quote(host), api::json_quote(access.username),
                api::json_quote(access.password));
    return out;
}

}  // namespace tools
