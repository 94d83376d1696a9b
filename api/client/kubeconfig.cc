#include "api/client/kubeconfig.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <boost/algorithm/string.hpp>
#include <boost/json.hpp>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <set>

#include "api/codec/yaml_file.h"
#include "base/bytes.h"
#include "base/file.h"
#include "api/client/exec_credential.h"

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
    base::Result<KubeconfigEntry> child(const std::string& field) const {
        TRY(auto fields, get<json::object>(field));
        return KubeconfigEntry(std::move(fields), file_, label_ + field + ".");
    }
    base::Result<std::vector<KubeconfigEntry>> children(const std::string& field) const {
        TRY(const auto list, get<std::vector<json::object>>(field));
        std::vector<KubeconfigEntry> out;
        for (const auto& fields : list)
            out.emplace_back(fields, file_, label_ + field + ": ");
        return out;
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
        TRY(const auto yaml, read_yaml_file(text, file));
        if (yaml.root.is_null()) return {};
        if (!yaml.root.is_object()) return base::invalid_argument(file + " is not a kubeconfig");
        const KubeconfigEntry root(yaml.root.as_object(), file, "");
        TRY(const auto current, root.get<std::string>("current-context"));
        if (current_context.empty()) current_context = current;
        for (const std::string kind : {"cluster", "user", "context"}) {
            TRY(const auto list, root.children(kind + "s"));
            std::set<std::string> names;
            for (const auto& item : list) {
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

// What a credential plugin is told of the cluster.
base::Result<json::object> cluster_info(const KubeconfigEntry& cluster, const net::ClientTls& tls) {
    json::object out;
    TRY(out["server"], cluster.get<std::string>("server"));
    if (!tls.server_name.empty()) out["tls-server-name"] = tls.server_name;
    if (tls.skip_verify) out["insecure-skip-tls-verify"] = true;
    if (!tls.ca.empty()) {
        TRY(const std::string ca, tls.ca.file.empty() ? tls.ca.pem : base::read_file(tls.ca.file));
        out["certificate-authority-data"] = base::base64_encode(ca);
    }
    TRY(const auto extensions, cluster.children("extensions"));
    for (const auto& extension : extensions) {
        TRY(const auto name, extension.get<std::string>("name"));
        if (name != "client.authentication.k8s.io/exec") continue;
        TRY(out["config"], extension.get<json::value>("extension"));
    }
    return out;
}

base::Status run_plugin(const KubeconfigEntry& cluster, const KubeconfigEntry& user,
                        net::ClientOptions* out) {
    TRY(const auto exec, user.child("exec"));
    ExecPlugin plugin;
    TRY(plugin.api_version, exec.get<std::string>("apiVersion"));
    if (plugin.api_version != "client.authentication.k8s.io/v1" &&
        plugin.api_version != "client.authentication.k8s.io/v1beta1")
        return exec.error("apiVersion", "must be client.authentication.k8s.io/v1 or v1beta1");
    TRY(auto program, exec.get<std::string>("command"));
    if (program.empty()) return exec.error("command", "is required");
    if (program.find('/') != program.npos) program = *exec.path("command");
    TRY(plugin.command, exec.get<std::vector<std::string>>("args"));
    plugin.command.insert(plugin.command.begin(), program);
    TRY(const auto variables, exec.children("env"));
    for (const auto& variable : variables) {
        TRY(const auto name, variable.get<std::string>("name"));
        TRY(plugin.environment[name], variable.get<std::string>("value"));
    }
    TRY(const auto mode, exec.get<std::string>("interactiveMode"));
    plugin.is_interactive = mode != "Never" && ::isatty(STDIN_FILENO) == 1;
    if (mode == "Always" && !plugin.is_interactive)
        return exec.error("interactiveMode", "is Always, but standard input is not a terminal");
    TRY(const bool wants_cluster, exec.get<bool>("provideClusterInfo"));
    if (wants_cluster) {
        TRY(plugin.cluster, cluster_info(cluster, *out->tls));
    }
    const auto ran = run_exec_plugin(std::move(plugin), out);
    if (ran) return {};
    TRY(const auto hint, exec.get<std::string>("installHint"));
    const bool has_hint = ran.error().code == base::Code::kNotFound && !hint.empty();
    return user.error("exec", "failed: " + ran.error().message + (has_hint ? ". " + hint : ""));
}

// What the kubeconfig is read for.
struct Purpose {
    net::Request* webhook = nullptr;
    bool is_user_command = false;
    std::string context;
};

base::Status read_connection(const KubeconfigEntry& cluster, const KubeconfigEntry& user,
                             const Purpose& purpose, Kubeconfig* config) {
    net::ClientOptions* out = &config->client;
    net::Request* webhook = purpose.webhook;
    TRY_VOID(cluster.reject({"proxy-url"}));
    TRY_VOID(user.reject({"auth-provider"}));
    if (!purpose.is_user_command) TRY_VOID(user.reject({"exec"}));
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
    if (webhook != nullptr || purpose.is_user_command) {
        const auto slash = server.find('/', server.find("://") + 3);
        const std::string path = slash == server.npos ? "/" : server.substr(slash);
        if (webhook != nullptr) webhook->target = path;
        config->path_prefix = boost::trim_right_copy_if(path, boost::is_any_of("/"));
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
    if (user.has("exec") && out->bearer_token.empty() && out->tls->certificate.empty())
        return run_plugin(cluster, user, out);
    TRY(const auto basic, read_basic(user));
    if (basic.empty()) return {};
    if (!out->bearer_token.empty()) return user.error("username", "and a token are both set");
    if (webhook != nullptr && in_url.empty()) webhook->headers.add("authorization", basic);
    return {};
}

base::Result<Kubeconfig> read_for(const Purpose& purpose, const std::string& path) {
    const auto files = path.empty() ? default_kubeconfigs() : std::vector{path};
    MergedKubeconfig merged;
    for (const auto& file : files) {
        const auto added = merged.add(file);
        if (!added && (files.size() == 1 || added.error().code != base::Code::kNotFound))
            return added.error();
    }
    const bool is_current = purpose.context.empty();
    const std::string& name = is_current ? merged.current_context : purpose.context;
    const auto* context = merged.find("context", name);
    if (context == nullptr)
        return base::invalid_argument(fmt::format("{}: {}context \"{}\" is not defined",
                                                  fmt::join(files, ":"),
                                                  is_current ? "current-" : "", name));
    TRY(const auto cluster_name, context->get<std::string>("cluster"));
    TRY(const auto user_name, context->get<std::string>("user"));
    const KubeconfigEntry anonymous;
    const auto* cluster = merged.find("cluster", cluster_name);
    const auto* user = user_name.empty() ? &anonymous : merged.find("user", user_name);
    if (cluster == nullptr)
        return context->error("cluster", "\"" + cluster_name + "\" is not defined");
    if (user == nullptr && purpose.webhook != nullptr) user = &anonymous;
    if (user == nullptr) return context->error("user", "\"" + user_name + "\" is not defined");
    Kubeconfig out;
    TRY_VOID(read_connection(*cluster, *user, purpose, &out));
    TRY(out.impersonation, read_impersonation(*user));
    if (context->has("namespace")) {
        TRY(out.namespace_name, context->get<std::string>("namespace"));
    }
    return out;
}

}  // namespace

base::Result<Kubeconfig> read_kubeconfig(const std::string& path) {
    return read_for({}, path);
}

base::Result<Kubeconfig> read_user_kubeconfig(const std::string& path, const std::string& context) {
    return read_for({.is_user_command = true, .context = context}, path);
}

base::Result<Kubeconfig> read_webhook_kubeconfig(const std::string& path, net::Request* request) {
    return read_for({.webhook = request}, path);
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

}  // namespace api
