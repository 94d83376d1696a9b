#include "hosts/worker/pod_tunnel.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/write.hpp>

#include "api/codec/json.h"
#include "api/ip.h"
#include "api/worker_names.h"
#include "base/bytes.h"
#include "base/random.h"
#include "hosts/worker/layout.h"
#include "net/common_name.h"

namespace tools {

namespace asio = boost::asio;

namespace {

using UnixSockets = asio::local::stream_protocol;

struct TunnelServer {
    base::Loop& loop;
    base::TaskGroup& tasks;
    net::HttpClient api;
    net::ClientTls kubelet_tls;
    std::string worker_ca;  // the file
    UnixSockets::acceptor listener{loop.context()};

    TunnelServer(base::Loop& on, base::TaskGroup& group, net::ClientOptions options)
        : loop(on), tasks(group), api(on, std::move(options)) {}
};

struct PodTunnel {
    UnixSockets::socket client;
    std::optional<net::HttpClient> kubelet;
    std::shared_ptr<net::DuplexStream> pod;

    explicit PodTunnel(UnixSockets::socket socket) : client(std::move(socket)) {}
};

base::Task<json::value> read_from_api(TunnelServer* server, std::string target) {
    net::Request request;
    request.target = target;
    CO_TRY(const auto response, co_await server->api.send(std::move(request), base::Millis(5000)));
    if (response.status != 200) co_return base::unavailable("cannot read " + target);
    co_return api::parse_json(response.text());
}

// By the rule of apiserver::kubelet_tls().
net::ClientTls tls_for_node(const TunnelServer& server, const json::value& node) {
    net::ClientTls out = server.kubelet_tls;
    if (!object_at(node, "/metadata/labels").contains(api::kWorkerLabel) ||
        (!out.ca.empty() && out.ca.file != server.worker_ca))
        return out;
    out.ca.file = server.worker_ca;
    out.server_name = net::by_common_name("system:node:" + string_at(node, "/metadata/name"));
    out.skip_verify = false;
    return out;
}

// Gives `tunnel` the client for the kubelet of `pod`, and returns the request to it.
net::Request plan_forward(const TunnelServer& server, const json::value& pod,
                          const json::value& node, std::uint16_t port, PodTunnel* tunnel) {
    tunnel->kubelet.emplace(
        server.loop,
        net::ClientOptions{.endpoint = {string_at(pod, "/status/hostIP"), kKubeletPort},
                           .tls = tls_for_node(server, node),
                           .protocol = net::Protocol::kHttp1});
    net::Request out;
    out.target = fmt::format("/portForward/{}/{}?port={}", string_at(pod, "/metadata/namespace"),
                             string_at(pod, "/metadata/name"), port);
    out.headers.add("connection", "Upgrade");
    out.headers.add("upgrade", "websocket");
    out.headers.add("sec-websocket-version", "13");
    out.headers.add("sec-websocket-key", base::base64_encode(base::random_bytes(16)));
    out.headers.add("sec-websocket-protocol", "v4.channel.k8s.io");
    return out;
}

// It ends the tunnel when the client does, so the client's timeouts apply.
base::Awaitable<void> forward_to_pod(std::shared_ptr<PodTunnel> tunnel) {
    std::string buffer(PortForwardCodec::kMaxPayload, '\0');
    for (boost::system::error_code ec;;) {
        const std::size_t size = co_await tunnel->client.async_read_some(
            asio::buffer(buffer), asio::redirect_error(asio::use_awaitable, ec));
        if (ec || !tunnel->pod->write(PortForwardCodec::frame({buffer.data(), size}))) break;
        if (!co_await tunnel->pod->drained(4 * buffer.size())) break;
    }
    tunnel->pod->cancel();
}

// `head` is "CONNECT IP:PORT ...".
base::Task<void> open_forward(TunnelServer* server, std::shared_ptr<PodTunnel> tunnel,
                              std::string head) {
    head.erase(0, head.find(' ') + 1);
    CO_TRY(const auto target, net::Endpoint::parse(head.substr(0, head.find(' '))));
    std::string path = "/api/v1/pods?resourceVersion=0&fieldSelector=" +
                       net::percent_encode("status.phase=Running,status.podIP=" + target.host);
    CO_TRY(const json::value pods, co_await read_from_api(server, path));
    const json::value pod = value_at(pods, "/items/0");
    if (pod.is_null()) co_return base::not_found("no running pod has that address");
    path = "/api/v1/nodes/" + string_at(pod, "/spec/nodeName") + "?resourceVersion=0";
    CO_TRY(const json::value node, co_await read_from_api(server, path));
    net::Request request = plan_forward(*server, pod, node, target.port, tunnel.get());
    CO_TRY(tunnel->pod, co_await tunnel->kubelet->connect(std::move(request)));
    server->tasks.spawn("to pod", forward_to_pod(tunnel));
    CO_TRY_VOID(co_await tunnel->pod->answered());
    if (tunnel->pod->status() == 101) co_return base::Status();
    co_return base::unavailable(fmt::format("the kubelet returned {}", tunnel->pod->status()));
}

base::Awaitable<void> serve_tunnel(std::shared_ptr<TunnelServer> server,
                                   std::shared_ptr<PodTunnel> tunnel) {
    boost::system::error_code ec;
    auto token = asio::redirect_error(asio::use_awaitable, ec);
    std::string bytes;
    co_await asio::async_read_until(tunnel->client, asio::dynamic_buffer(bytes, 1024), "\r\n\r\n",
                                    token);
    if (ec) co_return;
    const base::Status opened = co_await open_forward(server.get(), tunnel, bytes);
    bytes = "HTTP/1.1 " + (opened ? "200 OK" : "502 " + opened.error().message) + "\r\n\r\n";
    for (PortForwardCodec codec; !server->tasks.stopping();) {
        co_await asio::async_write(tunnel->client, asio::buffer(bytes), token);
        if (ec || !opened || codec.has_ended()) break;
        const auto more = co_await tunnel->pod->read_some();
        if (!more || !*more) break;
        bytes = codec.read(**more);
    }
    ::shutdown(tunnel->client.native_handle(), SHUT_RDWR);
    if (tunnel->pod) tunnel->pod->cancel();
}

base::Awaitable<void> accept_tunnels(std::shared_ptr<TunnelServer> server) {
    for (boost::system::error_code ec; !server->tasks.stopping();) {
        auto socket =
            co_await server->listener.async_accept(asio::redirect_error(asio::use_awaitable, ec));
        if (server->tasks.stopping()) break;
        if (ec)
            (void)co_await base::sleep_for(base::Millis(100));
        else
            server->tasks.spawn(
                "from pod", serve_tunnel(server, std::make_shared<PodTunnel>(std::move(socket))));
    }
}

}  // namespace

std::string PortForwardCodec::frame(std::string_view payload) {
    const std::size_t size = payload.size() + 1;
    std::string out{'\x82', char(0x80 | std::min<std::size_t>(size, 126))};
    if (size >= 126) out += {char(size >> 8), char(size)};
    // The mask, which protects nothing inside TLS, and the data channel.
    return out.append(5, '\0').append(payload);
}

std::string PortForwardCodec::read(std::string_view bytes) {
    constexpr std::uint64_t kMaxFrame = 1 << 20;
    std::string out;
    for (input_ += bytes; !has_ended_ && input_.size() >= 2;) {
        std::uint64_t size = std::uint8_t(input_[1]);
        const std::size_t head = size < 126 ? 2 : size == 126 ? 4 : 10;
        if (input_.size() < head) break;
        if (head > 2) size = 0;
        for (std::size_t i = 2; i < head; ++i)
            size = size << 8 | std::uint8_t(input_[i]);
        has_ended_ = input_[0] != '\x82' || size == 0 || size > kMaxFrame;
        if (has_ended_ || input_.size() < head + size) break;
        const bool is_error = input_[head] != 0;
        if (std::exchange(has_port_[is_error ? 1 : 0], true)) {
            has_ended_ = is_error;
            if (!is_error) out.append(input_, head + 1, size - 1);
        }
        input_.erase(0, head + size);
    }
    return out;
}

std::shared_ptr<const net::Proxy> pod_tunnel_proxy(const Config& config) {
    if (config.store.pod_network.empty()) return nullptr;
    auto out = std::make_shared<net::Proxy>();
    out->unix_socket = config.host_dir + "/" + kPodTunnelSocket;
    out->applies = [cidrs = config.controllers.cluster_cidrs](const net::ClientOptions& client) {
        // Not for pods/proxy, which would then reach ports that listen only on loopback.
        const auto ip = api::read_ip(client.endpoint.host);
        if (!ip || !client.tls || !client.tls->server_name.ends_with(".svc")) return false;
        for (const auto& text : cidrs)
            if (const auto cidr = api::read_cidr(text); cidr && cidr->holds(ip->address))
                return ::access(kWorkerConfig, F_OK) != 0;
        return false;
    };
    return out;
}

base::Status start_pod_tunnel(base::Loop& loop, base::TaskGroup& tasks,
                              const std::string& host_directory) {
    TRY(const MasterHost host, MasterHost::open(host_directory));
    TRY(const Config config, host.config());
    const auto proxy = pod_tunnel_proxy(config);
    if (!proxy) return {};
    TRY(const auto api, net::Endpoint::parse(host.api_url()));
    const auto server =
        std::make_shared<TunnelServer>(loop, tasks, net::ClientOptions{api, host.api_tls()});
    const auto or_own = [&](const std::string& file) {
        return file.empty() ? host.files().kubelet_client() : file;
    };
    server->kubelet_tls = {.ca = {config.api.kubelet_ca},
                           .certificate = {or_own(config.api.kubelet_certificate)},
                           .key = {or_own(config.api.kubelet_key)}};
    server->kubelet_tls.skip_verify = server->kubelet_tls.ca.empty();
    server->worker_ca = host.files().users_authority();
    const std::string& path = proxy->unix_socket;
    try {
        ::unlink(path.c_str());
        server->listener.open();
        server->listener.bind(path);
        if (::chmod(path.c_str(), 0600) != 0) return base::errno_error(errno, path);
        server->listener.listen();
    } catch (const boost::system::system_error& e) {
        return base::errno_error(e.code().value(), path);
    }
    tasks.spawn("pod tunnel", accept_tunnels(server));
    return {};
}

}  // namespace tools
