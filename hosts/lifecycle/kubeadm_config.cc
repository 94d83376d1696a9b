#include "hosts/lifecycle/kubeadm_config.h"

#include <boost/json.hpp>

#include "api/codec/yaml.h"
#include "hosts/lifecycle/host_api.h"

namespace tools {

namespace json = boost::json;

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

}  // namespace

base::Status update_kubeadm_config(const MasterHost& host) {
    TRY(const Spec settings, host.settings());
    TRY(const api::Release release, release_of(settings));
    return edit_kubeadm_config({host.api_url(), host.api_tls()}, [&](json::object& config,
                                                                     json::value& original) {
        if (original.is_null()) original = string_at(config, "/kubernetesVersion");
        if (api::release_of_version(string_at(config, "/kubernetesVersion")) != release)
            config["kubernetesVersion"] = release.first_version();
        json::object networking = object_at(config, "/networking");
        for (const auto& [field, key] : {std::pair("podSubnet", "cluster-cidr"),
                                         std::pair("serviceSubnet", "service-cluster-ip-range")})
            if (settings.contains(key)) networking[field] = setting_of(settings, key);
        config["networking"] = std::move(networking);
    });
}

base::Status revert_kubeadm_config(const ApiEndpoint& api) {
    return edit_kubeadm_config(api, [](json::object& config, json::value& original) {
        if (!original.is_null()) config["kubernetesVersion"] = std::exchange(original, nullptr);
    });
}

}  // namespace tools
