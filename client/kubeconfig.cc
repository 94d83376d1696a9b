#include "client/kubeconfig.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <boost/algorithm/string.hpp>
#include <boost/json.hpp>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <set>

#include "api/codec/yaml.h"
#include "base/bytes.h"
#include "base/file.h"

namespace api {
namespace {

namespace fs = std::filesystem;
namespace json = boost::json;

// The fields of one cluster, user or context. A field that is null counts as absent.
class KubeconfigEntry {
  public:
    KubeconfigEntry() = default;
    KubeconfigEntry(json::object fields, std::string file, std::string label)
        : fields_(std::move(fields)), file_(std::move(file)), label_(std::move(label)) {}

    base::Error error(std::string_view field, std::string_view problem) const {
        return base::invalid_argument(fmt::format("{}: {}{} {}", file_, label_, field, problem));
    }
    bool has(std::string_view field) const {
        const auto* value = fields_.if_contains(field);
        return value != nullptr && !value->is_null() && *value != "";
    }
    template <class T>
    base::Result<T> get(std::string_view field) const {
        if (!has(field)) return T();
        auto value = json::try_value_to<T>(fields_.at(field));
        if (!value) return error(field, "has a value of the wrong type");
        return std::move(*value);
    }
    // Relative to the kubeconfig's own directory.
    base::Result<std::string> path(std::string_view field) const {
        TRY(const auto name, get<std::string>(field));
        return name.empty() ? name : (fs::path(file_).parent_path() / name).string();
    }
    base::Result<net::PemSource> pem(const std::string& field) const {
        TRY(auto file, path(field));
        TRY(auto data, get<std::string>(field + "-data"));
        if (data.empty()) return net::PemSource::from_file(std::move(file));
        if (!file.empty()) return error(field, "and " + field + "-data are both set");
        std::erase_if(data, boost::is_any_of("\r\n"));
        auto decoded = base::base64_decode(data);
        if (!decoded) return error(field + "-data", "is not base64");
        return net::PemSource::from_text(std::move(*decoded));
    }
    base::Status reject(std::initializer_list<const char*> fields) const {
        for (const char* field : fields)
            if (has(field)) return error(field, "is not supported");
        return {};
    }

  private:
    json::object fields_;
    std::string file_;
    std::string label_;
};

// The first file that defines something wins.
struct MergedKubeconfig {
    std::string current_context;
    std::map<std::pair<std::string, std::string>, KubeconfigEntry> entries;  // by kind and name

    base::Status add(const std::string& file) {
        TRY(const std::string text, base::read_file(file));
        const auto parsed = api::parse_yaml(text);
        if (!parsed) return parsed.error().with_context(file);
        if (parsed->is_null()) return {};
        if (!parsed->is_object()) return base::invalid_argument(file + " is not a kubeconfig");
        const KubeconfigEntry root(parsed->as_object(), file, "");
        TRY(const auto current, root.get<std::string>("current-context"));
        if (current_context.empty()) current_context = current;
        for (const std::string kind : {"cluster", "user", "context"}) {
            TRY(const auto list, root.get<std::vector<json::object>>(kind + "s"));
            std::set<std::string> names;
            for (const auto& fields : list) {
                const KubeconfigEntry item(fields, file, kind + "s: ");
                TRY(const auto name, item.get<std::string>("name"));
                TRY(auto body, item.get<json::object>(kind));
                if (!names.insert(name).second) return item.error(name, "is defined twice");
                entries.try_emplace({kind, name}, std::move(body), file,
                                    fmt::format("{} \"{}\": ", kind, name));
            }
        }
        return {};
    }

    const KubeconfigEntry* find(const char* kind, const std::string& name) const {
        const auto it = entries.find({kind, name});
        return it == entries.end() ? nullptr : &it->second;
    }
};

std::vector<std::string> default_kubeconfigs() {
    const char* list = std::getenv("KUBECONFIG");
    const char* home = std::getenv("HOME");
    if (list == nullptr || *list == 0)
        return {std::string(home == nullptr ? "" : home) + "/.kube/config"};
    std::vector<std::string> out;
    boost::split(out, list, boost::is_any_of(":"));
    return out;
}

base::Result<net::Headers> read_impersonation(const KubeconfigEntry& user) {
    using Strings = std::vector<std::string>;
    net::Headers out;
    TRY(const auto name, user.get<std::string>("as"));
    TRY(const auto uid, user.get<std::string>("as-uid"));
    TRY(const auto groups, user.get<Strings>("as-groups"));
    TRY(const auto extra, user.get<json::object>("as-user-extra"));
    if (!uid.empty()) out.add("impersonate-uid", uid);
    for (const auto& group : groups)
        out.add("impersonate-group", group);
    for (const auto& entry : extra) {
        const auto values = json::try_value_to<Strings>(entry.value());
        if (!values) return user.error("as-user-extra", "has a value of the wrong type");
        for (const auto& value : *values)
            out.add("impersonate-extra-" + net::percent_encode(std::string(entry.key())), value);
    }
    if (name.empty() && !out.empty())
        return user.error("as", "is required to impersonate a UID, groups or extras");
    if (!name.empty()) out.add("impersonate-user", name);
    return out;
}

base::Result<std::string> read_token(const KubeconfigEntry& user) {
    TRY(const auto token, user.get<std::string>("token"));
    TRY(const auto file, user.path("tokenFile"));
    if (file.empty()) return token;
    const auto text = base::read_file(file);
    if (text) return boost::trim_copy(*text);
    if (!token.empty()) return token;
    return user.error("tokenFile", "cannot be read: " + text.error().message);
}

// The Authorization header for the user's name and password, or "".
base::Result<std::string> read_basic(const KubeconfigEntry& user) {
    TRY(const auto name, user.get<std::string>("username"));
    TRY(const auto password, user.get<std::string>("password"));
    return name.empty() ? "" : "Basic " + base::base64_encode(name + ":" + password);
}

// The same for "name:password@" in a URL, which is removed, so that no error can show it.
std::string take_userinfo(std::string* url) {
    const std::size_t host = url->find("://") == url->npos ? 0 : url->find("://") + 3;
    const std::size_t at = url->rfind('@', url->find('/', host));
    if (at == url->npos || at < host) return "";
    std::string text = url->substr(host, at - host);
    url->erase(host, at + 1 - host);
    if (text.find(':') == text.npos) text += ':';
    return "Basic " + base::base64_encode(net::percent_decode(text).value_or(text));
}

base::Status read_connection(const KubeconfigEntry& cluster, const KubeconfigEntry& user,
                             net::ClientOptions* out, net::Request* webhook) {
    TRY_VOID(cluster.reject({"proxy-url"}));
    TRY_VOID(user.reject({"exec", "auth-provider"}));
    if (webhook == nullptr) TRY_VOID(user.reject({"username", "password"}));
    net::ClientTls tls;
    TRY(tls.ca, cluster.pem("certificate-authority"));
    TRY(tls.server_name, cluster.get<std::string>("tls-server-name"));
    TRY(tls.skip_verify, cluster.get<bool>("insecure-skip-tls-verify"));
    TRY(tls.certificate, user.pem("client-certificate"));
    TRY(tls.key, user.pem("client-key"));
    if (tls.skip_verify && !tls.ca.empty())
        return cluster.error("insecure-skip-tls-verify", "and a CA are both set");
    // For a server without a scheme.
    bool secure = !tls.ca.empty() || !tls.certificate.empty() || tls.skip_verify;
    TRY(auto server, cluster.get<std::string>("server"));
    const std::string in_url = take_userinfo(&server);
    if (webhook == nullptr && !in_url.empty())
        return cluster.error("server", "must not contain credentials");
    if (webhook != nullptr) {
        const auto slash = server.find('/', server.find("://") + 3);
        webhook->target = slash == server.npos ? "/" : server.substr(slash);
        server = server.substr(0, slash);
    }
    const auto endpoint = net::Endpoint::parse(server, &secure);
    if (!endpoint) return cluster.error("server", endpoint.error().message);
    out->endpoint = *endpoint;
    out->user_agent = "coxctl";
    // As in Go, those of the URL take precedence, and are sent even without TLS.
    if (webhook != nullptr && !in_url.empty()) webhook->headers.add("authorization", in_url);
    // The user's credentials are never sent in clear text.
    if (!secure) return {};
    out->tls = std::move(tls);
    TRY(out->bearer_token, read_token(user));
    TRY(const auto basic, read_basic(user));
    if (basic.empty()) return {};
    if (!out->bearer_token.empty()) return user.error("username", "and a token are both set");
    if (webhook != nullptr && in_url.empty()) webhook->headers.add("authorization", basic);
    return {};
}

}  // namespace

base::Result<Kubeconfig> read_kubeconfig(const std::string& path) {
    return read_webhook_kubeconfig(path, nullptr);
}

base::Result<KubeconfigUsers> read_kubeconfig_users(const std::string& path) {
    MergedKubeconfig merged;
    TRY_VOID(merged.add(path));
    KubeconfigUsers out;
    for (const auto& [id, entry] : merged.entries) {
        if (id.first != "user") continue;
        TRY_VOID(entry.reject({"exec", "auth-provider", "as"}));
        KubeconfigUser& user = out[id.second];
        TRY(user.certificate, entry.pem("client-certificate"));
        TRY(user.key, entry.pem("client-key"));
        TRY(const auto token, read_token(entry));
        TRY(const auto basic, read_basic(entry));
        user.authorization = token.empty() ? basic : "Bearer " + token;
    }
    if (const auto* context = merged.find("context", merged.current_context)) {
        TRY(const auto name, context->get<std::string>("user"));
        if (out.contains(name)) out.emplace("", out.at(name));
    }
    return out;
}

base::Result<Kubeconfig> read_webhook_kubeconfig(const std::string& path, net::Request* request) {
    const auto files = path.empty() ? default_kubeconfigs() : std::vector{path};
    MergedKubeconfig merged;
    for (const auto& file : files) {
        const auto added = merged.add(file);
        if (!added && (files.size() == 1 || added.error().code != base::Code::kNotFound))
            return added.error();
    }
    const auto* context = merged.find("context", merged.current_context);
    if (context == nullptr)
        return base::invalid_argument(fmt::format("{}: current-context \"{}\" is not defined",
                                                  fmt::join(files, ":"), merged.current_context));
    TRY(const auto cluster_name, context->get<std::string>("cluster"));
    TRY(const auto user_name, context->get<std::string>("user"));
    const KubeconfigEntry anonymous;
    const auto* cluster = merged.find("cluster", cluster_name);
    const auto* user = user_name.empty() ? &anonymous : merged.find("user", user_name);
    if (cluster == nullptr)
        return context->error("cluster", "\"" + cluster_name + "\" is not defined");
    if (user == nullptr && request != nullptr) user = &anonymous;
    if (user == nullptr) return context->error("user", "\"" + user_name + "\" is not defined");
    Kubeconfig out;
    TRY_VOID(read_connection(*cluster, *user, &out.client, request));
    TRY(out.impersonation, read_impersonation(*user));
    if (context->has("namespace")) {
        TRY(out.namespace_name, context->get<std::string>("namespace"));
    }
    return out;
}

}  // namespace api
