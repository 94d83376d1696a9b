#include "hosts/objects/cluster_profile.h"

#include <fmt/format.h>

#include "api/bootstrap_token.h"
#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/names.h"
#include "api/util.h"
#include "base/bytes.h"
#include "hosts/node/host_store.h"
#include "hosts/node/node_call.h"
#include "hosts/objects/addons.h"
#include "hosts/objects/node_token.h"
#include "hosts/objects/spec_manifests.h"
#include "hosts/system/described_json.h"
#include "hosts/system/retry.h"

namespace tools {

namespace json = boost::json;

namespace {

constexpr const char* kProfilePath = "/api/v1/namespaces/kube-system/configmaps/coxswain-workers";
constexpr const char* kSecretPath = "/api/v1/namespaces/kube-system/secrets/coxswain-workers";
constexpr const char* kJoiningWorkers = "system:bootstrappers:coxswain:workers";

// Each of these maps the paths of objects to the objects.
// kube-proxy and flannel use the node's certificate, and read what their pods could.
constexpr const char* kWorkerPermissions = R"(
/apis/rbac.authorization.k8s.io/v1/clusterroles/coxswain:workers:
  kind: ClusterRole
  rules:
  - {verbs: [get, list, watch], apiGroups: [""], resources: [nodes, namespaces, services, endpoints]}
  - {verbs: [get], apiGroups: [""], resources: [persistentvolumes]}
  - {verbs: [list, watch], apiGroups: [discovery.k8s.io], resources: [endpointslices]}
  - {verbs: [list, watch], apiGroups: [networking.k8s.io], resources: [servicecidrs]}
  - {verbs: [create, patch, update], apiGroups: [events.k8s.io], resources: [events]}
  - verbs: [create]
    apiGroups: [certificates.k8s.io]
    resources: [certificatesigningrequests/selfnodeclient]
/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/coxswain:workers:
  kind: ClusterRoleBinding
  roleRef: {kind: ClusterRole, name: "coxswain:workers"}
  subjects: [&nodes {kind: Group, name: "system:nodes"}]
/apis/rbac.authorization.k8s.io/v1/clusterroles/coxswain:dns:
  kind: ClusterRole
  rules:
  - {verbs: [list, watch], apiGroups: [""], resources: [namespaces, services, endpoints]}
  - {verbs: [list, watch], apiGroups: [discovery.k8s.io], resources: [endpointslices]}
/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/coxswain:dns:
  kind: ClusterRoleBinding
  roleRef: {kind: ClusterRole, name: "coxswain:dns"}
  subjects: [{kind: Group, name: "coxswain:dns"}]
/apis/rbac.authorization.k8s.io/v1/clusterroles/coxswain:joining-workers:
  kind: ClusterRole
  rules:
  - {verbs: [get], apiGroups: [""], resources: [nodes]}
  - verbs: [create, get]
    apiGroups: [certificates.k8s.io]
    resources: [certificatesigningrequests, certificatesigningrequests/nodeclient]
/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/coxswain:joining-workers:
  kind: ClusterRoleBinding
  roleRef: {kind: ClusterRole, name: "coxswain:joining-workers"}
  subjects: [&joining {kind: Group, name: "system:bootstrappers:coxswain:workers"}]
/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles/coxswain:workers:
  kind: Role
  rules: [{verbs: [get], apiGroups: [""], resources: [configmaps], resourceNames: [coxswain-workers]}]
/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/rolebindings/coxswain:workers:
  kind: RoleBinding
  roleRef: {kind: Role, name: "coxswain:workers"}
  subjects: [*nodes, *joining]
/apis/rbac.authorization.k8s.io/v1/clusterroles/coxswain:local-volumes:
  kind: ClusterRole
  rules: [{verbs: [patch], apiGroups: [""], resources: [nodes]}]
/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/coxswain:local-volumes:
  kind: ClusterRoleBinding
  roleRef: {kind: ClusterRole, name: "coxswain:local-volumes"}
  subjects: [{kind: ServiceAccount, namespace: kube-system, name: persistent-volume-binder}]
)";

// kube-router must know the labels and the address of each pod that a policy may select. That is
// all that the subresource shows (apiserver/http/pod_network.h).
constexpr const char* kPolicyPermissions = R"(
/apis/rbac.authorization.k8s.io/v1/clusterroles/coxswain:network-policy:
  kind: ClusterRole
  rules:
  - {verbs: [list, watch], apiGroups: [""], resources: [pods/network]}
  - {verbs: [list, watch], apiGroups: [networking.k8s.io], resources: [networkpolicies]}
/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/coxswain:network-policy:
  kind: ClusterRoleBinding
  roleRef: {kind: ClusterRole, name: "coxswain:network-policy"}
  subjects: [{kind: Group, name: "system:nodes"}]
)";

constexpr const char* kRegistryPermissions = R"(
/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/roles/coxswain:registries:
  kind: Role
  rules: [{verbs: [get], apiGroups: [""], resources: [secrets], resourceNames: [coxswain-workers]}]
/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/rolebindings/coxswain:registries:
  kind: RoleBinding
  roleRef: {kind: Role, name: "coxswain:registries"}
  subjects: [{kind: Group, name: "system:nodes"}]
)";

constexpr const char* kPolicyWarning = R"(
/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/coxswain-network-policy:
  kind: ValidatingAdmissionPolicy
  spec:
    matchConstraints:
      resourceRules:
      - apiGroups: [networking.k8s.io]
        apiVersions: [v1]
        resources: [networkpolicies]
        operations: [CREATE, UPDATE]
    validations:
    - expression: "false"
      message: 'NetworkPolicy is not enforced, because the cluster has "network-policy: false"'
/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/coxswain-network-policy:
  kind: ValidatingAdmissionPolicyBinding
  spec: {policyName: coxswain-network-policy, validationActions: [Warn]}
)";

constexpr const char* kLocalClass = R"(
metadata: {{name: local, annotations: {{storageclass.kubernetes.io/is-default-class: "{}"}}}}
provisioner: coxswain/local
volumeBindingMode: WaitForFirstConsumer
allowedTopologies: [{{matchLabelExpressions: [{{key: coxswain-worker, values: ["true"]}}]}}]
)";

base::Status apply_at(const ApiEndpoint& api, const std::string& path, json::object object) {
    object["apiVersion"] =
        path.starts_with("/api/") ? "v1" : path.substr(6, path.find("/v1/") - 6) + "/v1";
    object["metadata"] = json::object{{"name", path.substr(path.rfind('/') + 1)}};
    TRY_VOID(api.call("APPLY", path + "?force=true&fieldManager=coxswain", object));
    return {};
}

base::Status delete_at(const ApiEndpoint& api, const std::string& path) {
    const auto gone = api.call("DELETE", path);
    return gone || gone.error().code == base::Code::kNotFound ? base::Status() : gone.error();
}

base::Status set_objects(const ApiEndpoint& api, const char* yaml, bool are_wanted) {
    TRY(const json::value objects, api::parse_yaml(yaml));
    for (const auto& [path, object] : objects.as_object())
        TRY_VOID(are_wanted ? apply_at(api, path, object.as_object()) : delete_at(api, path));
    return {};
}

base::Status publish_registries(const MasterHost& host, const ApiEndpoint& api) {
    TRY(const Config config, host.config());
    TRY(const Registries registries, read_registries(config));
    if (const auto present = fetch_registries(api); present && *present == registries) return {};
    const json::object data{{"registries", base::base64_encode(json_of(registries))}};
    return apply_at(api, kSecretPath, {{"kind", "Secret"}, {"data", data}});
}

base::Status create_local_class(const ApiEndpoint& api) {
    const std::string path = "/apis/storage.k8s.io/v1/storageclasses";
    TRY(const json::value others, api.call("GET", path));
    TRY(const json::value local,
        api::parse_yaml(fmt::format(kLocalClass, array_at(others, "/items").empty())));
    const auto made = api.call("POST", path, local);
    return made || made.error().code == base::Code::kAlreadyExists ? base::Status() : made.error();
}

base::Result<ClusterProfile> current_profile(const MasterHost& host, base::Millis timeout) {
    TRY(const Config config, host.config());
    TRY(ClusterProfile out, profile_of(config));
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    if (!keyring.external_cas.empty())
        return base::invalid_argument("pod-network does not work with an external CA");
    out.ca = hosts::believed(keyring.api_cas());
    TRY(const auto signer, net::parse_certificate(keyring.users.front().pair.certificate));
    if (const ControllersConfig& c = config.controllers;
        c.signing_key.empty() &&
        std::ranges::all_of(c.signers, [](const auto& one) { return one.second.key.empty(); }))
        out.issuer = signer.common_name;
    TRY(auto values, addon_values(host));
    out.dns_address = values["@DNS_IP@"];
    out.domain = values["@DOMAIN@"];
    TRY(const auto own, net::Endpoint::parse(host.api_url()));
    // With standbys, so that the workers find one that is promoted.
    TRY(const auto members, list_nodes(host, host.client_url(), timeout));
    for (const ClusterNode& member : members) {
        TRY(const auto peer, net::Endpoint::parse(member.peer_url));
        out.servers.push_back(net::Endpoint{peer.host, own.port}.to_string());
    }
    if (!config.store.vip.empty())
        out.endpoint = net::Endpoint{config.store.vip, own.port}.to_string();
    else if (const auto shared = net::Endpoint::parse(hosts::api_url(keyring, "")))
        out.endpoint = shared->to_string();
    TRY_VOID(out.check());
    return out;
}

}  // namespace

base::Status ClusterProfile::check() const {
    if (!api::read_ip(dns_address) || !api::bad_dns1123_subdomain(domain).empty())
        return base::invalid_argument("clusterDNS or clusterDomain is malformed");
    for (const std::string& text : node_port_addresses)
        if (!api::read_cidr(text))
            return base::invalid_argument(
                fmt::format("node-port-addresses: expected CIDRs, not {:?}", text));
    TRY_VOID(registries.check());
    if (!is_built_in()) return {};
    for (const std::string& text : {pod_cidr, service_cidr})
        if (const auto cidr = api::read_cidr(text); !cidr || !cidr->address.v4)
            return base::invalid_argument(
                "\"pod-network: flannel\" needs one IPv4 CIDR in cluster-cidr and in "
                "service-cluster-ip-range. For IPv6, use \"pod-network: external\"");
    return {};
}

void add_pod_network_defaults(const Spec& current, bool is_adopted, Spec* wanted) {
    if (!wanted->contains(kPodNetworkKey)) return;
    const auto add = [&](const std::string& key, const char* value, bool suits_new_network) {
        if (const auto kept = current.find(key); kept != current.end())
            wanted->insert(*kept);
        else if (!current.contains(kPodNetworkKey) && suits_new_network)
            wanted->try_emplace(key, std::vector<std::string>{value});
    };
    add("node-port-addresses", "0.0.0.0/0", true);
    add("service-load-balancer", "true", !is_adopted);
}

base::Result<ClusterProfile> profile_of(const Config& config) {
    ClusterProfile out{config.store.pod_network, comma_separated(config.controllers.cluster_cidrs),
                       config.api.service_range};
    if (out.pod_network.empty())
        return base::Error(base::Code::kFailedPrecondition,
                           "the cluster is not set up for coxctl's workers; add \"pod-network: "
                           "flannel\" with coxctl config apply, or \"pod-network: external\" if it "
                           "has a CNI plugin");
    const auto services = api::parse_range(out.service_cidr);
    if (!services) return services.error().with_context("service-cluster-ip-range");
    out.dns_address = default_dns_address(*services);
    out.minor = config.release.minor;
    out.node_port_addresses = config.store.node_port_addresses;
    out.revision = kProfileRevision;
    out.balances_services = config.workers.balances_services;
    out.enforces_network_policy = config.workers.enforces_network_policy;
    out.has_registries =
        !config.workers.registries.empty() || !config.workers.registry_proxy.empty();
    TRY_VOID(out.check());
    return out;
}

base::Result<ClusterProfile> parse_profile(const std::string& text) {
    TRY(auto out, decode_json_text<ClusterProfile>(text, "the ConfigMap coxswain-workers"));
    TRY_VOID(out.check());
    TRY_VOID(net::parse_certificate(out.ca));
    if (out.servers.empty()) return base::data_loss("coxswain-workers names no API server");
    return out;
}

base::Result<ClusterProfile> fetch_profile(const ApiEndpoint& api) {
    TRY(const json::value map, api.call("GET", kProfilePath));
    return parse_profile(string_at(map, "/data/profile"));
}

base::Result<Registries> fetch_registries(const ApiEndpoint& api) {
    const std::string source = "the Secret coxswain-workers";
    TRY(const json::value secret, api.call("GET", kSecretPath));
    const std::string text =
        base::base64_decode(string_at(secret, "/data/registries")).value_or("");
    TRY(auto out, decode_json_text<Registries>(text, source));
    if (const auto valid = out.check(); !valid) return valid.error().with_context(source);
    return out;
}

base::Status check_worker_settings(const Config& config) {
    TRY_VOID(check_spec_manifests(config));
    TRY(const Registries registries, read_registries(config));
    if (config.workers.enforces_network_policy && config.store.pod_network != kFlannel)
        return base::invalid_argument(
            "network-policy needs \"pod-network: flannel\". Remove it if a CNI plugin enforces the "
            "policies");
    if (config.store.pod_network.empty() &&
        (config.workers.balances_services || registries != Registries()))
        return base::invalid_argument(
            "service-load-balancer, registries and registry-proxy apply to coxctl's workers, so "
            "they need pod-network");
    return {};
}

base::Status publish_profile(const MasterHost& host) {
    const ApiEndpoint api{host.api_url(), host.api_tls(), base::Millis(5000)};
    TRY(const ClusterProfile profile, current_profile(host, api.timeout));
    const auto map = api.call("GET", kProfilePath);
    if (!map && map.error().code != base::Code::kNotFound) return map.error();
    const ClusterProfile before =
        parse_profile(string_at(map.value_or(nullptr), "/data/profile")).value_or(ClusterProfile());
    if (profile.has_registries) TRY_VOID(publish_registries(host, api));
    if (before == profile) return {};
    TRY_VOID(set_objects(api, kWorkerPermissions, true));
    if (!map) TRY_VOID(create_local_class(api));
    TRY_VOID(set_objects(api, kRegistryPermissions, profile.has_registries));
    if (!profile.has_registries) TRY_VOID(delete_at(api, kSecretPath));
    TRY_VOID(set_objects(api, kPolicyPermissions, profile.enforces_network_policy));
    if (before.pod_network != profile.pod_network ||
        before.enforces_network_policy != profile.enforces_network_policy)
        TRY_VOID(set_objects(api, kPolicyWarning,
                             profile.is_built_in() && !profile.enforces_network_policy));
    if (before.pod_network != profile.pod_network) {
        // The Service reserves the address at which each worker's own CoreDNS listens.
        TRY_VOID(install_addons(host, {.names = {"coredns"},
                                       .only_kind = profile.is_built_in() ? "Service" : "",
                                       .is_quiet = true}));
    }
    // Last, so that an interrupted run is repeated.
    return apply_at(api, kProfilePath,
                    {{"kind", "ConfigMap"}, {"data", json::object{{"profile", json_of(profile)}}}});
}

base::Result<std::string> make_worker_join_line(const MasterHost& host, std::chrono::seconds life) {
    TRY(const Config config, host.config());
    TRY_VOID(profile_of(config));
    // The server may be creating the same objects.
    TRY_VOID(retry_for(base::Millis(3000), [&] { return publish_profile(host); }));
    api::BootstrapToken token = api::make_bootstrap_token(api::wall_now() + life, kJoiningWorkers);
    token.signs = false;
    TRY_VOID(call_api(host, "POST", "/api/v1/namespaces/kube-system/secrets",
                      api::to_value(*api::to_secret(token))));
    TRY(const std::string arguments, join_arguments(host, token.text(), life));
    return "coxctl join " + arguments + " --worker-only";
}

}  // namespace tools
