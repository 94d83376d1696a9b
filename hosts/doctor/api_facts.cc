#include "hosts/doctor/api_facts.h"

#include <fmt/chrono.h>

#include <boost/json.hpp>

#include "api/client/kubeconfig.h"
#include "base/bytes.h"
#include "base/candidate.h"
#include "base/counted.h"
#include "hosts/keys/join_service.h"
#include "hosts/system/http_call.h"
#include "hosts/system/retry.h"

namespace tools {

namespace {

// It meets the restricted Pod Security Standard. No node has the label.
constexpr const char* kCanaryPod = R"({
  "metadata": {"generateName": "coxctl-doctor-", "labels": {"coxctl-doctor": "pod"}},
  "spec": {
    "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
      {"nodeSelectorTerms": [{"matchExpressions": [{"key": "coxctl-doctor", "operator": "Exists"}]}]}}},
    "automountServiceAccountToken": false,
    "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
    "containers": [{"name": "canary", "image": "never-pulled", "securityContext":
      {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}})";

// Creates `object` in `collection`, waits until it has the field at `sign`, and deletes it.
base::Result<Canary> run_canary(const ApiProber& api, const std::string& collection,
                                const json::value& object, std::string_view sign,
                                const std::string& lease) {
    // A new cluster may not have its default ServiceAccount yet.
    TRY(const json::value made, retry_for(std::min(api.time_left() / 4, base::Millis(2000)),
                                          [&] { return api.call("POST", collection, object); }));
    const std::string name = string_at(made, "/metadata/name");
    base::Result<json::value> seen = made;
    const bool acted = retry_for(api.time_left() * 4 / 5, [&] {
        seen = api.call("GET", collection + "/" + name);
        return seen && !value_at(*seen, sign).is_null();
    });
    TRY_VOID(api.call("DELETE", collection + "/" + name));
    // Those of runs that were killed.
    const std::string stale = fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr) - 600));
    TRY(const json::value others, api.call("GET", collection + "?labelSelector=coxctl-doctor"));
    for (const auto& other : array_at(others, "/items"))
        if (string_at(other, "/metadata/creationTimestamp") < stale)
            (void)api.call("DELETE", collection + "/" + string_at(other, "/metadata/name"));
    TRY_VOID(seen);
    if (acted) return Canary{true};
    const auto held =
        api.call("GET", "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/" + lease);
    return Canary{false,
                  base::candidate_name(string_at(held.value_or(nullptr), "/spec/holderIdentity"))};
}

// The addresses at which an API server may call a webhook's Service.
base::Result<std::vector<std::string>> service_addresses(const ApiProber& api,
                                                         const json::value& reference) {
    const std::string space =
        "/namespaces/" + net::percent_encode(string_at(reference, "/namespace"));
    const std::string name = net::percent_encode(string_at(reference, "/name"));
    const auto address = [](std::string_view host, const json::value& port) {
        return net::Endpoint{std::string(host), std::uint16_t(number_at(port, "/port"))}
            .to_string();
    };
    std::vector<std::string> out;
    const auto service = api.call("GET", "/api/v1" + space + "/services/" + name);
    if (!service && service.error().code == base::Code::kNotFound) return out;
    if (!service) return service.error();
    if (string_at(*service, "/spec/type") == "ExternalName")
        return std::vector{address(string_at(*service, "/spec/externalName"), reference)};
    std::optional<std::string> port_name;
    for (const auto& port : array_at(*service, "/spec/ports"))
        if (value_at(port, "/port") == value_at(reference, "/port"))
            port_name = string_at(port, "/name");
    TRY(const json::value slices,
        api.call("GET", "/apis/discovery.k8s.io/v1" + space +
                            "/endpointslices?labelSelector=kubernetes.io/service-name%3D" + name));
    constexpr std::size_t kMaxAddresses = 3;
    for (const auto& slice : array_at(slices, "/items"))
        for (const auto& port : array_at(slice, "/ports"))
            for (const auto& endpoint : array_at(slice, "/endpoints"))
                if (string_at(port, "/name") == port_name &&
                    value_at(endpoint, "/conditions/ready") != false && out.size() < kMaxAddresses)
                    out.push_back(address(string_at(endpoint, "/addresses/0"), port));
    return out;
}

// Many webhooks share a server.
struct WebhookServers {
    std::vector<ServerProbe> servers;
    std::map<std::string, std::vector<std::string>> addresses;  // by Service and port

    // Returns the indexes of the servers of this clientConfig.
    base::Result<std::vector<std::size_t>> add(const ApiProber& api, const json::value& config) {
        // A URL's path may hold a secret.
        std::string key = string_at(config, "/url"), server_name;
        if (const json::value& service = value_at(config, "/service"); service.is_null()) {
            key.erase(0, std::string_view("https://").size());
            addresses[key] = {key.substr(0, key.find('/'))};
        } else {
            server_name =
                string_at(service, "/name") + "." + string_at(service, "/namespace") + ".svc";
            key = fmt::format("{} {}", server_name, number_at(service, "/port"));
            if (!addresses.contains(key)) {
                TRY(addresses[key], service_addresses(api, service));
            }
        }
        TRY(const std::string ca, base::base64_decode(string_at(config, "/caBundle")));
        std::vector<std::size_t> out;
        for (const auto& address : addresses[key]) {
            const ServerProbe server{"https://" + address + "/", ca, server_name};
            const auto index = std::ranges::find(servers, server) - servers.begin();
            if (index == std::ssize(servers)) servers.push_back(server);
            out.emplace_back(index);
        }
        return out;
    }
};

}  // namespace

base::Millis ApiProber::time_left() const {
    return std::max(base::Millis(1),
                    std::chrono::ceil<base::Millis>(deadline - std::chrono::steady_clock::now()));
}

base::Result<json::value> ApiProber::call(const std::string& method, const std::string& path,
                                          const json::value& body) const {
    return ApiEndpoint{server.url, server.tls, time_left()}.call(method, path, body);
}

base::Result<Canary> ApiProber::controllers_canary() const {
    json::value pod = json::parse(kCanaryPod);
    // So that it does not adopt the scheduler's canary.
    pod.at("metadata").at("labels").at("coxctl-doctor") = "replicaset";
    const json::object spec{
        {"replicas", 0},
        {"selector", json::object{{"matchLabels", pod.at("metadata").at("labels")}}},
        {"template", pod}};
    return run_canary(*this, "/apis/apps/v1/namespaces/kube-system/replicasets",
                      json::object{{"metadata", pod.at("metadata")}, {"spec", spec}},
                      "/status/observedGeneration", "kube-controller-manager");
}

base::Result<Canary> ApiProber::scheduler_canary() const {
    return run_canary(*this, "/api/v1/namespaces/kube-system/pods", json::parse(kCanaryPod),
                      "/status/conditions/0", "kube-scheduler");
}

base::Result<TextByName> ApiProber::addon_faults(const Kubelets& kubelets) const {
    TextByName out;
    for (const std::string name : {"daemonsets/kube-proxy", "deployments/coredns"}) {
        const auto found = call("GET", "/apis/apps/v1/namespaces/kube-system/" + name);
        if (!found) {
            if (found.error().code != base::Code::kNotFound) return found.error();
            // Without any of coxctl's workers, something else may replace it.
            if (kubelets.own > 0 && kubelets.own < kubelets.ready.size()) out[name] = "";
            continue;
        }
        const double wanted = number_at(*found, "/spec/replicas") +
                              number_at(*found, "/status/desiredNumberScheduled");
        const double ready =
            number_at(*found, "/status/readyReplicas") + number_at(*found, "/status/numberReady");
        if (ready < wanted)
            out[name] = fmt::format("has {} of {} ready", ready, base::counted(wanted, "pod"));
    }
    return out;
}

base::Result<TextByName> ApiProber::api_services() const {
    TRY(const json::value list, call("GET", "/apis/apiregistration.k8s.io/v1/apiservices"));
    TextByName out;
    for (const auto& service : array_at(list, "/items"))
        for (const auto& condition : array_at(service, "/status/conditions"))
            if (string_at(condition, "/type") == "Available" &&
                string_at(condition, "/status") != "True")
                out[string_at(service, "/metadata/name")] = string_at(condition, "/message");
    return out;
}

base::Result<Webhooks> ApiProber::webhooks() const {
    WebhookServers found;
    std::vector<Webhook> hooks;
    for (const std::string resource :
         {"mutatingwebhookconfigurations", "validatingwebhookconfigurations"}) {
        TRY(const json::value list,
            call("GET", "/apis/admissionregistration.k8s.io/v1/" + resource));
        for (const auto& object : array_at(list, "/items"))
            for (const auto& hook : array_at(object, "/webhooks")) {
                TRY(auto indexes, found.add(*this, value_at(hook, "/clientConfig")));
                hooks.push_back({.name = string_at(hook, "/name"),
                                 .object = resource + "/" + string_at(object, "/metadata/name"),
                                 .service = string_at(hook, "/clientConfig/service/namespace") +
                                            "/" + string_at(hook, "/clientConfig/service/name"),
                                 .required = string_at(hook, "/failurePolicy") != "Ignore",
                                 .servers = std::move(indexes)});
            }
    }
    return Webhooks{std::move(found.servers), std::move(hooks)};
}

base::Result<EndpointUse> ApiProber::endpoint(const std::string& kubeconfig,
                                              std::vector<ClusterNode> nodes) const {
    const auto file = api::read_kubeconfig(kubeconfig);
    if (!file) return base::Error(base::Code::kUnauthenticated, file.error().message);
    const api::Kubeconfig& admin = *file;
    const ApiProber outside{{"https://" + admin.client.endpoint.to_string(),
                             admin.client.tls.value_or(net::ClientTls())},
                            deadline};
    const std::string& url = outside.server.url;
    const auto read =
        http_call(url + "/api/v1/namespaces/kube-system", outside.server.tls, time_left());
    if (!read) return read.error().with_context(url);
    EndpointUse out{url, read->status == 403};
    if (read->status != 200 && !out.is_forbidden)
        return base::Error(
            read->status == 401 ? base::Code::kUnauthenticated : base::Code::kUnavailable,
            fmt::format("{}: HTTP status {}, {:.300}", url, read->status, read->text()));
    // Even a random choice misses a backend in fewer than one of a million runs.
    for (std::size_t tries = 15 * nodes.size(); tries > 0 && !nodes.empty(); --tries) {
        const auto response =
            http_call(url + std::string(hosts::kAuthorityPath), outside.server.tls, time_left());
        if (!response) return response.error().with_context(url);
        std::erase_if(nodes, [&](const ClusterNode& node) {
            return response->headers.get(hosts::kServedByHeader) ==
                   hosts::served_by(node.client_url);
        });
    }
    for (const auto& node : nodes)
        out.unused.push_back(node.name);
    return out;
}

}  // namespace tools
