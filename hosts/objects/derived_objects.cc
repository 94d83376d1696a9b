#include "hosts/objects/derived_objects.h"

#include <fnmatch.h>
#include <algorithm>
#include <boost/algorithm/string/erase.hpp>
#include <boost/json.hpp>

#include "api/codec/quote.h"
#include "api/codec/yaml.h"
#include "base/log.h"
#include "hosts/keys/api_names.h"
#include "hosts/node/node_call.h"
#include "hosts/objects/cluster_profile.h"

namespace tools {

namespace {

constexpr const char* kKubeadmConfig = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config";
constexpr const char* kOriginalVersion = "coxswain-original-kubernetes-version";

// `edit` gets the ClusterConfiguration and the annotation kOriginalVersion, which may be null.
base::Status edit_kubeadm_config(const ApiEndpoint& api,
                                 const std::function<void(json::object&, json::value&)>& edit) {
    const auto map = api.call("GET", kKubeadmConfig);
    if (!map) return map.error().code == base::Code::kNotFound ? base::Status() : map.error();
    const auto before = api::parse_yaml(string_at(*map, "/data/ClusterConfiguration"));
    if (!before || !before->is_object())
        return base::invalid_argument(
            "ClusterConfiguration in the ConfigMap kube-system/kubeadm-config is not a YAML "
            "mapping");
    json::object config = before->get_object();
    json::value original = value_at(*map, std::string("/metadata/annotations/") + kOriginalVersion);
    edit(config, original);
    if (config == *before) return {};
    const json::object metadata{{"resourceVersion", string_at(*map, "/metadata/resourceVersion")},
                                {"annotations", json::object{{kOriginalVersion, original}}}};
    TRY_VOID(api.call(
        "PATCH", kKubeadmConfig,
        json::object{{"metadata", metadata},
                     {"data", json::object{{"ClusterConfiguration", api::to_yaml(config)}}}}));
    return {};
}

// A line "KEY: VALUE" in one file of a ConfigMap.
struct DerivedLine {
    const char* map;
    const char* file;
    std::string_view key;
    const char* scheme = "";  // of an endpoint
};

constexpr const char* kKubeProxyConfig = "/api/v1/namespaces/kube-system/configmaps/kube-proxy";
constexpr DerivedLine kEndpointLines[] = {
    {kKubeadmConfig, "ClusterConfiguration", "controlPlaneEndpoint: "},
    {kKubeProxyConfig, "kubeconfig.conf", " server: ", "https://"},
    {"/api/v1/namespaces/kube-public/configmaps/cluster-info", "kubeconfig",
     " server: ", "https://"},
};

// The rest of the file stays as the operator has written it.
base::Status edit_line(const ApiEndpoint& api, const DerivedLine& line,
                       const std::function<base::Result<std::string>(const std::string&)>& edit) {
    const auto map = api.call("GET", line.map);
    if (!map) return map.error().code == base::Code::kNotFound ? base::Status() : map.error();
    std::string text = string_at(*map, std::string("/data/") + line.file);
    std::size_t at = text.find(line.key);
    if (at == text.npos) return {};
    at += line.key.size();
    const std::size_t size = text.find_first_of(" \r\n", at) - at;
    const std::string before =
        string_at(api::parse_yaml(text.substr(at, size)).value_or(nullptr), "");
    TRY(const std::string after, edit(before));
    if (after == before) return {};
    text.replace(at, size, api::json_quote(after));
    const json::object metadata{{"resourceVersion", string_at(*map, "/metadata/resourceVersion")}};
    TRY_VOID(
        api.call("PATCH", line.map,
                 json::object{{"metadata", metadata}, {"data", json::object{{line.file, text}}}}));
    LOG_INFO("config", "replaced {:?} with {:?} in {}", before, after, line.map);
    return {};
}

// The hosts by which workers may reach the API.
base::Result<std::vector<std::string>> endpoint_hosts(const MasterHost& host,
                                                      const hosts::Keyring& keyring,
                                                      const std::string& vip,
                                                      base::Millis timeout) {
    hosts::HostIdentity shared{.addresses = {vip}};
    if (keyring.is_adopted || hosts::api_url(keyring, "").empty()) {
        TRY(const auto nodes, list_nodes(host, host.client_url(), timeout));
        for (const ClusterNode& node : nodes) {
            TRY(const auto peer, net::Endpoint::parse(node.peer_url));
            shared.addresses.insert(shared.addresses.end(), {peer.host, node.name});
        }
        // Until its new address is registered, the old one would count.
        if (std::ranges::count(nodes, host.peer_url(), &ClusterNode::peer_url) == 0)
            return base::unavailable("this node's address is not registered");
    }
    net::CertificateSpec names = hosts::master_spec(keyring, shared, {});
    std::ranges::copy(names.ip_addresses, std::back_inserter(names.dns_names));
    return names.dns_names;
}

}  // namespace

void move_api_name(const std::string& from, const std::string& to,
                   std::vector<std::string>* names) {
    if (from.empty() || from == to) return;
    for (std::string& name : *names)
        if (const auto old = hosts::parse_api_name(name); old && old->host == from)
            name = to.empty() ? "" : net::Endpoint{to, old->port}.to_string();
    std::erase(*names, "");
}

base::Status withdraw_revoked_cas(const ApiEndpoint& api, const hosts::Keyring& keyring) {
    const auto map = api.call("GET", kAuthenticationConfig);
    if (!map) return map.error().code == base::Code::kNotFound ? base::Status() : map.error();
    json::value config = *map;
    for (const std::string field : {"client-ca-file", kFrontProxyCas}) {
        std::string bundle = string_at(config, "/data/" + field);
        if (bundle.empty()) continue;
        for (const auto* cas : {&keyring.masters, &keyring.users, &keyring.front_proxy})
            for (const auto& ca : *cas)
                if (ca.is_revoked) boost::erase_all(bundle, ca.pair.certificate);
        config.at("data").at(field) = bundle;
    }
    if (config != *map) TRY_VOID(api.call("PUT", kAuthenticationConfig, config));
    return {};
}

base::Status reconcile_derived_objects(const MasterHost& host) {
    // Short, because a shutdown waits for it.
    const ApiEndpoint api{host.api_url(), host.api_tls(), base::Millis(5000)};
    TRY(const Config config, host.config());
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    TRY_VOID(withdraw_revoked_cas(api, keyring));
    if (!config.store.pod_network.empty()) TRY_VOID(publish_profile(host));
    TRY_VOID(update_kubeadm_config(host));
    if (const std::string pods = comma_separated(config.controllers.cluster_cidrs); !pods.empty())
        TRY_VOID(edit_line(api, {kKubeProxyConfig, "config.conf", "\nclusterCIDR: "},
                           [&](const std::string&) { return base::Result<std::string>(pods); }));
    // The operator's own certificates may have any name.
    const std::string& certificate = config.api.serving_certificate;
    if (!config.api.sni.empty() ||
        (!certificate.empty() && certificate != host.files().path("apiserver.pem")))
        return {};
    TRY(const auto valid, endpoint_hosts(host, keyring, config.store.vip, api.timeout));
    const std::string url = host.identity(keyring).api_url;
    TRY(const auto endpoint, net::Endpoint::parse(url));
    for (const DerivedLine& line : kEndpointLines)
        TRY_VOID(edit_line(api, line, [&](const std::string& text) -> base::Result<std::string> {
            const auto old = hosts::parse_api_name(text);
            const auto matches = [&](const std::string& name) {
                return name == hosts::canonical_ip(old->host) ||
                       ::fnmatch(name.c_str(), old->host.c_str(), FNM_CASEFOLD) == 0;
            };
            if (!old || std::ranges::any_of(valid, matches)) return text;
            TRY_VOID(in_context(http_get(url + "/readyz", api.tls, api.timeout), url));
            return line.scheme + endpoint.to_string();
        }));
    return {};
}

base::Status update_kubeadm_config(const MasterHost& host) {
    TRY(const Config values, host.config());
    TRY(const Spec settings, host.settings());
    const api::Release release = values.release;
    return edit_kubeadm_config(
        {host.api_url(), host.api_tls()}, [&](json::object& config, json::value& original) {
            if (original.is_null()) original = string_at(config, "/kubernetesVersion");
            if (api::release_of_version(string_at(config, "/kubernetesVersion")) != release)
                config["kubernetesVersion"] = release.first_version();
            json::object networking = object_at(config, "/networking");
            if (const auto& pods = values.controllers.cluster_cidrs; !pods.empty())
                networking["podSubnet"] = comma_separated(pods);
            if (settings.contains("service-cluster-ip-range"))
                networking["serviceSubnet"] = values.api.service_range;
            config["networking"] = std::move(networking);
        });
}

base::Status revert_kubeadm_config(const ApiEndpoint& api) {
    return edit_kubeadm_config(api, [](json::object& config, json::value& original) {
        if (!original.is_null()) config["kubernetesVersion"] = std::exchange(original, nullptr);
    });
}

}  // namespace tools
