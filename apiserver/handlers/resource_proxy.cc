#include "apiserver/handlers/resource_proxy.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string.hpp>

#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/status.h"
#include "apiserver/external/service_address.h"
#include "apiserver/handlers/connection.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/proxy/kubelets.h"
#include "apiserver/proxy/pass_on.h"
#include "apiserver/worker.h"
#include "base/ascii.h"
#include "base/random.h"
#include "api/kinds/addresses.h"
#include "net/resolver.h"
#include "net/websocket.h"

namespace apiserver {

using api::core::Pod;
using api::core::Service;

std::optional<ProxyName> parse_proxy_name(std::string_view text) {
    std::vector<std::string> parts;
    boost::split(parts, text, [](char c) { return c == ':'; });
    ProxyName out;
    if (parts.size() > 3) return std::nullopt;
    if (parts.size() == 3) {
        out.scheme = parts[0];
        parts.erase(parts.begin());
    }
    out.name = parts[0];
    if (parts.size() == 2) out.port = parts[1];
    const bool known = out.scheme.empty() || out.scheme == "http" || out.scheme == "https";
    if (out.name.empty() || !known) return std::nullopt;
    return out;
}

std::string_view behind_parts(std::string_view target, int parts) {
    const auto path = target.substr(0, target.find('?'));
    std::size_t at = 0;
    for (int i = 0; i < parts; ++i) {
        at = path.find_first_not_of('/', at);
        if (at == path.npos) return target.substr(path.size());
        at = std::min(path.find('/', at), path.size());
    }
    return target.substr(at);
}

namespace {

struct Destination {
    net::Endpoint endpoint;
    std::optional<net::ClientTls> tls;
};

// This server reaches more than its users: its own host, for one.
base::Status allow(std::string_view address) {
    // The resolver would read leading zeros as octal.
    const auto ip = kinds::read_ip(address);
    if (ip && !ip->has_zeros && kinds::bad_endpoint_ip(address).empty()) return {};
    return api::bad_request("address not allowed");
}

base::Result<std::uint16_t> port_number(std::string_view text) {
    if (const auto out = base::parse_number<std::uint16_t>(text); out && *out != 0) return *out;
    return api::bad_request(fmt::format("\"{}\" is not a port number", text));
}

// Pods and services are reached by addresses, which are in no certificate.
std::optional<net::ClientTls> tls_of(const ProxyName& name) {
    if (name.scheme != "https") return std::nullopt;
    net::ClientTls out;
    out.skip_verify = true;
    return out;
}

// Resolves a node's address and checks every result. The caller connects to the returned IP
// address, so that a second DNS lookup cannot lead elsewhere.
base::Task<std::string> allowed_address(base::Loop* loop, std::string host) {
    if (kinds::read_ip(host)) {
        CO_TRY_VOID(allow(host));
        co_return host;
    }
    const auto start = [&](auto done) { net::Resolver::of(*loop).resolve(host, std::move(done)); };
    const auto found = co_await base::suspend<net::Resolver::Addresses>(start);
    if (!found)
        co_return api::bad_request(fmt::format("lookup {}: {}", host, found.error().message));
    for (const auto& address : *found)
        CO_TRY_VOID(allow(address));
    co_return found->front();
}

// Hollow kubelets listen in 127.16.0.0/12. A node could claim to be hollow, but no service that is
// bound to localhost is reachable through that range.
bool is_hollow_kubelet(CacheSet& caches, const std::string& node, const std::string& address) {
    const auto ip = kinds::read_ip(address);
    return ip && !ip->has_zeros && ip->address.v4 && ip->address.bytes[0] == 127 &&
           ip->address.bytes[1] / 16 == 1 && is_hollow(caches, node);
}

base::Task<Destination> find_node(Worker* server, ProxyName name) {
    const auto& options = server->options().kubelets;
    CO_TRY(const Kubelet found, find_kubelet(server->caches(), name.name, options));
    const net::Endpoint kubelet = found.endpoint;
    const bool is_kubelet = name.port.empty() || name.port == std::to_string(kubelet.port);
    Destination out{kubelet, is_kubelet ? found.tls : tls_of(name)};
    if (is_kubelet && is_hollow_kubelet(server->caches(), name.name, kubelet.host)) co_return out;
    CO_TRY(out.endpoint.host, co_await allowed_address(&server->loop(), kubelet.host));
    if (out.tls && out.tls->server_name.empty()) out.tls->server_name = kubelet.host;
    if (!is_kubelet) {
        CO_TRY(out.endpoint.port, port_number(name.port));
    }
    co_return out;
}

base::Result<Destination> find_pod(Worker& server, const std::string& namespace_name,
                                   const ProxyName& name) {
    const auto& pods = api::resource_of<Pod>();
    const std::string key = pods.storage_key(namespace_name, name.name);
    TRY_VOID(server.caches().of(pods).check_decodable(key));
    const auto found = server.caches().of(pods).find(key);
    if (found == nullptr) return api::not_found("pods", name.name);
    const auto pod = api::as<Pod>(found->object());
    const std::string address =
        pod->status().podips_size() > 0 ? pod->status().podips(0).ip() : pod->status().podip();
    TRY_VOID(allow(address));
    if (is_hollow(server.caches(), pod->spec().nodename()))
        return api::service_unavailable("the pod is simulated: nothing is listening");
    Destination out{{address, 0}, tls_of(name)};
    if (!name.port.empty()) {
        TRY(out.endpoint.port, port_number(name.port));
        return out;
    }
    constexpr std::uint16_t kHttp = 80, kHttps = 443;
    out.endpoint.port = out.tls ? kHttps : kHttp;
    for (const auto& container : pod->spec().containers())
        if (container.ports_size() > 0) {
            out.endpoint.port = static_cast<std::uint16_t>(container.ports(0).containerport());
            break;
        }
    return out;
}

// Who may write endpoints may not thereby have this server talk to any address: it is to be that of
// a pod.
bool is_of_pod(CacheSet& caches, const std::string& namespace_name,
               const api::discovery::Endpoint& endpoint, const std::string& address) {
    const auto& target = endpoint.targetref();
    if (target.kind() != "Pod" || target.namespace_() != namespace_name) return false;
    const auto& pods = api::resource_of<Pod>();
    const auto found = caches.of(pods).find(pods.storage_key(namespace_name, target.name()));
    if (found == nullptr || !allow(address)) return false;
    const auto pod = api::as<Pod>(found->object());
    if (is_hollow(caches, pod->spec().nodename())) return false;
    const auto& ips = pod->status().podips();
    return pod->status().podip() == address ||
           std::any_of(ips.begin(), ips.end(), [&](const auto& ip) { return ip.ip() == address; });
}

base::Result<Destination> find_service(Worker& server, const std::string& namespace_name,
                                       const ProxyName& name) {
    const auto& services = api::resource_of<Service>();
    const std::string key = services.storage_key(namespace_name, name.name);
    TRY_VOID(server.caches().of(services).check_decodable(key));
    const auto found = server.caches().of(services).find(key);
    if (found == nullptr) return api::not_found("services", name.name);
    const auto service = api::as<Service>(found->object());
    std::string port_name = name.port;
    if (const auto number = port_number(name.port)) {
        const auto& ports = service->spec().ports();
        const auto port = std::find_if(ports.begin(), ports.end(),
                                       [&](const auto& p) { return p.port() == *number; });
        if (port == ports.end())
            return api::service_unavailable(
                fmt::format("no service port {} found for service \"{}\"", *number, name.name));
        port_name = port->name();
    }
    auto all =
        ready_endpoints(server.caches(), namespace_name, name.name, port_name,
                        [&](const auto& endpoint, const std::string& address) {
                            return is_of_pod(server.caches(), namespace_name, endpoint, address);
                        });
    if (all.empty())
        return api::service_unavailable(
            fmt::format("no endpoints available for service \"{}\"", name.name));
    return Destination{std::move(all[base::entropy64() % all.size()]), tls_of(name)};
}

// Those that have no address of their own path end with a slash, for what the page refers to.
void redirect_to_slash(net::Exchange& exchange, std::string_view path, std::string_view query) {
    net::Response response;
    response.status = 301;
    response.headers.add("location", fmt::format("{}/{}", path, query));
    exchange.respond(std::move(response));
}

}  // namespace

base::Task<void> handle_proxy(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    const auto name = parse_proxy_name(info.name);
    const std::string kind = info.resource.substr(0, info.resource.size() - 1);
    if (!name)
        co_return api::bad_request(fmt::format("invalid {} request \"{}\"", kind, info.name));

    auto exchange = context->exchange;
    // "/api/v1/nodes/n/proxy", "/api/v1/namespaces/x/pods/p/proxy"
    const std::string target(exchange->target());
    const std::string_view rest = behind_parts(target, info.resource == "nodes" ? 5 : 7);
    const std::string path = target.substr(0, target.size() - rest.size());
    // The route was chosen by the decoded path, whose segments these would not be.
    if (path.find("%2F") != path.npos || path.find("%2f") != path.npos)
        co_return api::no_such_path();
    // Policies see the path as the backend will read it.
    const std::size_t query_at = std::min(rest.find('?'), rest.size());
    CO_TRY(const std::string decoded, net::percent_decode(rest.substr(0, query_at)));
    CO_TRY(const auto options, co_await admit_connection(server, context, decoded));
    Destination found;
    if (info.resource == "nodes") {
        CO_TRY(found, co_await find_node(&server, *name));
    } else {
        CO_TRY(found, info.resource == "pods" ? find_pod(server, info.namespace_, *name)
                                              : find_service(server, info.namespace_, *name));
    }
    const auto& request = exchange->request();
    const bool is_page = request.method == "GET" || request.method == "HEAD";
    if (is_page && !rest.starts_with('/') && net::wanted_upgrade(request).empty()) {
        redirect_to_slash(*exchange, path, rest);
        co_return base::Status();
    }
    const auto* field = options.if_contains("path");
    const std::string admitted(field != nullptr ? std::string_view(field->as_string()) : "");
    Passage passage;
    passage.client = server.proxy_clients().find(found.endpoint, found.tls);
    passage.target = rest;
    if (admitted != decoded)
        passage.target = boost::replace_all_copy(net::percent_encode(admitted), "%2F", "/") +
                         std::string(rest.substr(query_at));
    if (!passage.target.starts_with('/')) passage.target.insert(0, 1, '/');
    passage.prefix = path;
    passage.host = found.endpoint.to_string();
    passage.headers = {{"x-forwarded-uri", target.substr(0, target.find('?'))},
                       {"x-forwarded-host", request.headers.get("host")},
                       {"x-forwarded-proto", request.secure ? "https" : "http"}};
    auto passed = co_await pass_on(exchange, std::move(passage));
    if (!passed)
        co_return api::service_unavailable("error trying to reach service: " +
                                           passed.error().message);
    co_return base::Status();
}

}  // namespace apiserver
