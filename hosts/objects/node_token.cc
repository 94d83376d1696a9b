#include "hosts/objects/node_token.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/bootstrap_token.h"
#include "api/codec/yaml.h"
#include "api/proto/networking_v1.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "base/blocking.h"
#include "base/bytes.h"
#include "base/sha256.h"
#include "api/client/http_client.h"
#include "hosts/objects/derived_objects.h"
#include "hosts/system/retry.h"

namespace tools {
namespace {

constexpr const char* kGroup = "system:bootstrappers:kubeadm:default-node-token";
// By custom the cluster's DNS has the tenth address of the services' range.
constexpr std::uint32_t kDnsIndex = 9;

// Names are kubeadm's, so that its phases find their own objects.
constexpr const char* kObjects = R"(
apiVersion: v1
kind: ConfigMap
metadata: {{namespace: kube-public, name: cluster-info}}
---
apiVersion: v1
kind: ConfigMap
metadata: {{namespace: kube-system, name: kubeadm-config}}
data:
  ClusterConfiguration: |
    apiVersion: kubeadm.k8s.io/v1beta4
    kind: ClusterConfiguration
    kubernetesVersion: {version}
    controlPlaneEndpoint: "{address}"
    networking:
      dnsDomain: cluster.local
      serviceSubnet: {services}
---
apiVersion: v1
kind: ConfigMap
metadata: {{namespace: kube-system, name: kubelet-config}}
data:
  kubelet: |
    apiVersion: kubelet.config.k8s.io/v1beta1
    kind: KubeletConfiguration
    clusterDomain: cluster.local
    clusterDNS: [{dns}]
    rotateCertificates: true
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{name: "kubeadm:get-nodes"}}
rules: [{{verbs: [get], apiGroups: [""], resources: [nodes]}}]
)";

std::string grant(std::string_view name, std::string_view role, std::string_view group) {
    return fmt::format(R"(---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{name: "kubeadm:{}"}}
roleRef: {{kind: ClusterRole, name: "{}"}}
subjects: [{{kind: Group, name: "{}"}}]
)",
                       name, role, group);
}

// `config_map`: "namespace/name".
std::string let_read(std::string_view name, std::string_view config_map,
                     std::string_view subjects) {
    const auto [namespace_name, object] = api::split_key(config_map);
    return fmt::format(R"(---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{namespace: {0}, name: "kubeadm:{1}"}}
rules: [{{verbs: [get], apiGroups: [""], resources: [configmaps], resourceNames: [{2}]}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{namespace: {0}, name: "kubeadm:{1}"}}
roleRef: {{kind: Role, name: "kubeadm:{1}"}}
subjects: [{3}]
)",
                       namespace_name, name, object, subjects);
}

std::string manifests(const std::string& address, const api::AddressRange& services,
                      api::Release release) {
    const std::string requests = "system:certificates.k8s.io:certificatesigningrequests:";
    const std::string nodes = fmt::format(
        R"({{kind: Group, name: "{}"}}, {{kind: Group, name: "system:nodes"}})", kGroup);
    return fmt::format(kObjects, fmt::arg("version", release.first_version()),
                       fmt::arg("address", address), fmt::arg("services", services.to_string()),
                       fmt::arg("dns", default_dns_address(services))) +
           grant("get-nodes", "kubeadm:get-nodes", kGroup) +
           grant("kubelet-bootstrap", "system:node-bootstrapper", kGroup) +
           grant("node-autoapprove-bootstrap", requests + "nodeclient", kGroup) +
           grant("node-autoapprove-certificate-rotation", requests + "selfnodeclient",
                 "system:nodes") +
           let_read("bootstrap-signer-clusterinfo", "kube-public/cluster-info",
                    R"({kind: User, name: "system:anonymous"})") +
           let_read("nodes-kubeadm-config", "kube-system/kubeadm-config", nodes) +
           let_read("kube-proxy", "kube-system/kube-proxy", nodes) +
           let_read("kubelet-config", "kube-system/kubelet-config", nodes);
}

base::Task<void> create_missing(std::shared_ptr<api::Client> client, std::string yaml) {
    CO_TRY(const auto documents, api::parse_yaml_documents(yaml));
    for (const auto& document : documents) {
        const auto* resource =
            api::find_kind(document.at("apiVersion").as_string(), document.at("kind").as_string());
        const std::shared_ptr<api::Message> object(resource->prototype().New());
        CO_TRY_VOID(api::from_value(document, object.get()));
        const auto made = co_await client->create(*resource, object);
        if (!made && !api::is_already_exists(made.error())) co_return made.error();
    }
    co_return base::Status();
}

struct Invitation {
    std::string address;      // host:port
    std::string authorities;  // PEM
    api::BootstrapToken token;
    api::Release release;
};

std::string cluster_info_patch(const Invitation& invitation) {
    const std::string kubeconfig =
        fmt::format(R"(apiVersion: v1
kind: Config
clusters:
- name: ""
  cluster:
    server: https://{}
    certificate-authority-data: {}
)",
                    invitation.address, base::base64_encode(invitation.authorities));
    return api::json_text({{"data", {{"kubeconfig", kubeconfig}}}});
}

base::Task<void> publish(std::shared_ptr<api::Client> client, Invitation invitation) {
    CO_TRY(const auto range, co_await client->get<api::networking::ServiceCIDR>("", "kubernetes"));
    CO_TRY(const auto services, api::parse_range(range->spec().cidrs(0)));
    CO_TRY_VOID(co_await create_missing(
        client, manifests(invitation.address, services, invitation.release)));
    CO_TRY_VOID(co_await client->patch(api::resource_of<api::core::ConfigMap>(), "kube-public",
                                       "cluster-info", api::PatchType::kMerge,
                                       cluster_info_patch(invitation), ""));
    CO_TRY_VOID(co_await client->create(api::to_secret(invitation.token)));
    co_return base::Status();
}

}  // namespace

std::string default_dns_address(const api::AddressRange& services) {
    return api::address_at(services, std::min(kDnsIndex, api::room(services) - 1));
}

base::Result<std::string> make_node_join_line(const MasterHost& host, std::chrono::seconds life) {
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    TRY(const auto api, net::Endpoint::parse(host.identity(keyring).api_url));
    TRY(const Config config, host.config());
    const api::Release release = config.release;
    const Invitation invitation{api.to_string(), hosts::believed(keyring.api_cas()),
                                api::make_bootstrap_token(api::wall_now() + life, kGroup), release};
    net::ClientOptions options;
    TRY(options.endpoint, net::Endpoint::parse(host.api_url()));
    options.tls = host.api_tls();
    options.user_agent = "coxctl";
    TRY_VOID(base::run_blocking<void>([&](base::Loop& loop) {
        return publish(api::make_http_client(loop, options), invitation);
    }));
    TRY_VOID(retry_for(base::Millis(1000), [&] { return update_kubeadm_config(host); }));
    TRY(const auto newest, net::parse_certificate(invitation.authorities));
    return fmt::format("kubeadm join {} --token {} --discovery-token-ca-cert-hash sha256:{}",
                       invitation.address, invitation.token.text(),
                       base::hex_encode(base::sha256(newest.public_key)));
}

}  // namespace tools
