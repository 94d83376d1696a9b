#include "hosts/objects/registries.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/codec/yaml_file.h"
#include "hosts/node/host_api.h"
#include "hosts/objects/spec_manifests.h"
#include "hosts/settings/setting.h"
#include "net/https_proxy.h"
#include "net/pki.h"

namespace tools {

namespace {

bool is_registry_host(const std::string& text) {
    const auto is_allowed = [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '.' || c == '-' || c == ':' || c == '[' || c == ']';
    };
    const std::size_t colon = text.rfind(':');
    const bool has_valid_port = colon == text.npos || text.ends_with(']') ||
                                text.find_first_not_of("0123456789", colon + 1) == text.npos;
    return !text.empty() && text.size() < 256 && text[0] != '.' && has_valid_port &&
           std::ranges::all_of(text, is_allowed);
}

// Reads the file of the setting `registries`. Paths are those of api::YamlDocument.
struct RegistriesFile {
    const Config& config;
    api::YamlDocument yaml;

    base::Error error(const std::string& path, std::string_view problem) const {
        const std::string& file = config.workers.registries;
        return base::invalid_argument(
            fmt::format("{}:{}: {}: {}", file.substr(file.rfind('/') + 1), yaml.line_of(path),
                        path.empty() ? "the file" : path.substr(1), problem));
    }

    // `value`, which is null or a mapping. Unless `fields` is empty, it may have no others.
    base::Result<json::object> mapping(const json::value& value, const std::string& path,
                                       const std::vector<std::string_view>& fields = {}) const {
        if (value.is_null()) return json::object();
        if (!value.is_object()) return error(path, "expected a mapping");
        for (const auto& entry : value.get_object())
            if (const std::string key = entry.key();
                !fields.empty() && std::ranges::count(fields, key) == 0)
                return error(fmt::format("{}.{}", path, key),
                             fmt::format("{:?} is not supported; expected {}", key,
                                         fmt::join(fields, " or ")));
        return value.get_object();
    }

    base::Result<std::string> text(const json::value& value, const std::string& path) const {
        if (value.is_structured()) return error(path, "expected a string; put it in quotes");
        return value.is_string() || value.is_null() ? string_at(value, "") : api::json_text(value);
    }

    base::Result<RegistryAccess> access(const json::value& value, const std::string& path) const {
        TRY(json::object entry, mapping(value, path, {"auth", "tls"}));
        TRY(json::object auth, mapping(entry["auth"], path + ".auth", {"username", "password"}));
        TRY(json::object tls,
            mapping(entry["tls"], path + ".tls", {"ca_file", "insecure_skip_verify"}));
        RegistryAccess out;
        TRY(out.username, text(auth["username"], path + ".auth.username"));
        TRY(out.password, text(auth["password"], path + ".auth.password"));
        if (out.username.empty() != out.password.empty())
            return error(path + ".auth", "expected both username and password");
        if (const json::value skips = tls["insecure_skip_verify"]; !skips.is_null()) {
            const std::string at = path + ".tls.insecure_skip_verify";
            const auto read =
                binding::toggle(out.skips_verification).read({text(skips, at).value_or("")});
            if (!read) return error(at, read.error().message);
        }
        TRY(const std::string file, text(tls["ca_file"], path + ".tls.ca_file"));
        if (file.empty()) return out;
        const auto ca = read_spec_file(config, file);
        const auto parsed = ca ? net::parse_certificate(*ca) : ca.error();
        if (!parsed) return error(path + ".tls.ca_file", parsed.error().message);
        out.ca = *ca;
        return out;
    }

    base::Status read(Registries* out) const {
        TRY(json::object file, mapping(yaml.root, "", {"mirrors", "configs"}));
        TRY(const json::object mirrors, mapping(file["mirrors"], ".mirrors"));
        for (const auto& mirror : mirrors) {
            const std::string registry(mirror.key()), path = ".mirrors." + registry;
            TRY(json::object entry, mapping(mirror.value(), path, {"endpoint"}));
            if (!entry["endpoint"].is_array())
                return error(path + ".endpoint", "expected a list of URLs");
            for (const json::value& url : entry["endpoint"].get_array())
                out->mirrors[registry].push_back(string_at(url, ""));
        }
        TRY(const json::object configs, mapping(file["configs"], ".configs"));
        for (const auto& entry : configs) {
            const std::string host(entry.key());
            TRY(out->hosts[host], access(entry.value(), ".configs." + host));
        }
        return {};
    }
};

base::Status read_registries_file(const Config& config, Registries* out) {
    const std::string& path = config.workers.registries;
    TRY(const std::string text, read_spec_file(config, path));
    TRY(api::YamlDocument yaml, api::read_yaml_file(text, path, {.keeps_text = true}));
    return RegistriesFile{config, std::move(yaml)}.read(out);
}

}  // namespace

std::string mirror_host(const std::string& url) {
    if (!url.starts_with("https://") && !url.starts_with("http://")) return "";
    if (std::ranges::any_of(url, [](unsigned char c) { return c <= ' ' || c > '~' || c == '%'; }))
        return "";
    const std::size_t begin = url.find("//") + 2;
    const std::string host = url.substr(begin, url.find('/', begin) - begin);
    return is_registry_host(host) ? host : "";
}

base::Status Registries::check() const {
    const auto bad_host = [](const char* section, const std::string& host) {
        return base::invalid_argument(
            fmt::format("registries: {}: expected HOST or HOST:PORT, not {:?}", section, host));
    };
    for (const auto& [registry, urls] : mirrors) {
        if (!is_registry_host(registry)) return bad_host("mirrors", registry);
        if (std::ranges::count(urls, "", mirror_host) > 0)
            return base::invalid_argument(fmt::format(
                "registries: mirrors.{}.endpoint: expected http or https URLs without credentials",
                registry));
    }
    for (const auto& [host, access] : hosts)
        if (!is_registry_host(host)) return bad_host("configs", host);
    if (proxy.empty() && !no_proxy.empty())
        return base::invalid_argument("registry-no-proxy needs registry-proxy");
    const auto parsed = net::HttpsProxySettings{proxy, ""}.proxy();
    return parsed ? base::Status() : parsed.error().with_context("registry-proxy");
}

base::Result<Registries> read_registries(const Config& config) {
    Registries out{.proxy = config.workers.registry_proxy,
                   .no_proxy = config.workers.registry_no_proxy};
    if (!config.workers.registries.empty())
        TRY_VOID(in_context(read_registries_file(config, &out), "registries"));
    TRY_VOID(out.check());
    return out;
}

}  // namespace tools
