#include "hosts/lifecycle/doctor/api_facts.h"

#include <fmt/chrono.h>

#include <boost/json.hpp>

#include "base/bytes.h"
#include "client/kubeconfig.h"
#include "hosts/join_service.h"
#include "hosts/lifecycle/http_call.h"
#include "hosts/lifecycle/retry.h"

namespace tools {

namespace json = boost::json;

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
Fact run_canary(const ApiProber& api, const std::string& collection, const json::value& object,
                std::string_view sign) {
    // A new cluster may not have its default ServiceAccount yet.
    TRY(const json::value made, retry_for(std::min(api.time_left() / 4, base::Millis(2000)),
                                          [&] { return api.call("POST", collection, object); }));
    const std::string name = string_at(made, "/metadata/name");
    Fact seen = made;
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
    if (!seen) return seen;
    return json::object{{"acted", acted}};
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
    const Fact service = api.call("GET", "/api/v1" + space + "/services/" + name);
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
    json::array servers;
    std::map<std::string, std::vector<std::string>> addresses;  // by Service and port

    // Returns the indexes of the servers of this clientConfig.
    base::Result<json::array> add(const ApiProber& api, const json::value& config) {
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
        json::array out;
        for (const auto& address : addresses[key]) {
            const json::value server{
                {"url", "https://" + address + "/"}, {"ca", ca}, {"serverName", server_name}};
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

Fact ApiProber::call(const std::string& method, const std::string& path,
                     const json::value& body) const {
    return ApiEndpoint{server.url, server.tls, time_left()}.call(method, path, body);
}

Fact ApiProber::controllers_canary() const {
    json::value pod = json::parse(kCanaryPod);
    // So that it does not adopt the scheduler's canary.
    pod.at("metadata").at("labels").at("coxctl-doctor") = "replicaset";
    const json::object spec{
        {"replicas", 0},
        {"selector", json::object{{"matchLabels", pod.at("metadata").at("labels")}}},
        {"template", pod}};
    return run_canary(*this, "/apis/apps/v1/namespaces/kube-system/replicasets",
                      json::object{{"metadata", pod.at("metadata")}, {"spec", spec}},
                      "/status/observedGeneration");
}

Fact ApiProber::scheduler_canary() const {
    return run_canary(*this, "/api/v1/namespaces/kube-system/pods", json::parse(kCanaryPod),
                      "/status/conditions/0");
}

Fact ApiProber::kubelets() const {
    std::map<std::string, std::vector<std::string>> out;
    for (std::string next;;) {
        TRY(const json::value page,
            call("GET", "/api/v1/nodes?limit=500&continue=" + net::percent_encode(next)));
        for (const auto& node : array_at(page, "/items"))
            out[string_at(node, "/status/nodeInfo/kubeletVersion")].push_back(
                string_at(node, "/metadata/name"));
        next = string_at(page, "/metadata/continue");
        if (next.empty()) return json::value_from(out);
    }
}

Fact ApiProber::api_services() const {
    TRY(const json::value list, call("GET", "/apis/apiregistration.k8s.io/v1/apiservices"));
    json::object out;
    for (const auto& service : array_at(list, "/items"))
        for (const auto& condition : array_at(service, "/status/conditions"))
            if (string_at(condition, "/type") == "Available" &&
                string_at(condition, "/status") != "True")
                out[string_at(service, "/metadata/name")] = string_at(condition, "/message");
    return out;
}

Fact ApiProber::webhooks() const {
    WebhookServers found;
    json::array hooks;
    for (const std::string resource :
         {"mutatingwebhookconfigurations", "validatingwebhookconfigurations"}) {
        TRY(const json::value list,
            call("GET", "/apis/admissionregistration.k8s.io/v1/" + resource));
        for (const auto& object : array_at(list, "/items"))
            for (const auto& hook : array_at(object, "/webhooks")) {
                TRY(json::array indexes, found.add(*this, value_at(hook, "/clientConfig")));
                hooks.push_back(json::object{
                    {"name", string_at(hook, "/name")},
                    {"object", resource + "/" + string_at(object, "/metadata/name")},
                    {"required", string_at(hook, "/failurePolicy") != "Ignore"},
                    {"servers", std::move(indexes)},
                    {"service", string_at(hook, "/clientConfig/service/namespace") + "/" +
                                    string_at(hook, "/clientConfig/service/name")}});
            }
    }
    return json::object{{"servers", std::move(found.servers)}, {"hooks", std::move(hooks)}};
}

Fact ApiProber::endpoint(const std::string& kubeconfig, std::vector<ClusterNode> nodes) const {
    TRY(const api::Kubeconfig admin, api::read_kubeconfig(kubeconfig));
    const ApiProber outside{{"https://" + admin.client.endpoint.to_string(),
                             admin.client.tls.value_or(net::ClientTls())},
                            deadline};
    const std::string& url = outside.server.url;
    if (const Fact read = outside.call("GET", "/api/v1/namespaces/kube-system"); !read)
        return read.error().with_context(url);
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
    json::array unused;
    for (const auto& node : nodes)
        unused.emplace_back(node.name);
    return json::object{{"url", url}, {"unused", std::move(unused)}};
}

}  // namespace tools
