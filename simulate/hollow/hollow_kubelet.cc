#include "simulate/hollow/hollow_kubelet.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <filesystem>

#include "api/codec/json.h"
#include "api/pod.h"
#include "api/util.h"
#include "base/ascii.h"
#include "base/file.h"
#include "base/log.h"
#include "simulate/hollow/hollow_logs.h"
#include "simulate/hollow/hollow_objects.h"
#include "simulate/hollow/hollow_pods.h"
#include "simulate/hollow/hollow_sessions.h"
#include "net/pki.h"

namespace tools {

using api::core::Node;
using api::core::Pod;

namespace {

constexpr std::size_t kMostServers = 1000;
constexpr base::Millis kLookForMore{200};
constexpr base::Millis kDrain{200};
constexpr std::size_t kMostUnsent = 256 << 10;

// Made for each run: API servers do not look at it unless they are told whom to believe.
base::Result<net::ServerTls> make_tls(const net::PemSource& authority) {
    TRY(const net::KeyPair ca, net::make_ca("hollow-kubelet-ca"));
    net::CertificateSpec spec;
    spec.common_name = "hollow-kubelet";
    spec.server = true;
    TRY(net::KeyPair pair, net::issue_certificate(ca, spec));
    net::ServerTls out;
    out.certificate = net::PemSource::from_text(std::move(pair.certificate));
    out.key = net::PemSource::from_text(std::move(pair.key));
    if (!authority.empty()) {
        out.client_ca.push_back(authority);
        out.client_auth = net::ClientAuth::kRequest;
    }
    return out;
}

bool has_container(const Pod& pod, const std::string& name) {
    const auto& all = pod.spec().containers();
    const auto& init = pod.spec().initcontainers();
    const auto is_it = [&](const auto& c) { return c.name() == name; };
    return std::any_of(all.begin(), all.end(), is_it) ||
           std::any_of(init.begin(), init.end(), is_it) ||
           std::ranges::any_of(pod.spec().ephemeralcontainers(),
                               [&](const auto& c) { return is_it(c.ephemeralcontainercommon()); });
}

// What a file of the user's says now; without one, that there is nothing to say.
base::Result<std::string> text_of(const std::string& file, const std::string& what) {
    if (!file.empty()) return base::read_file(file);
    return what + "\n";
}

std::string pod_list(const std::vector<api::Ptr<Pod>>& pods) {
    std::string out = R"({"kind":"PodList","apiVersion":"v1","metadata":{},"items":[)";
    const char* separator = "";
    for (const auto& pod : pods)
        out += std::exchange(separator, ",") + api::to_json(*pod, {"v1", "Pod"});
    return out + "]}\n";
}

HollowPorts read_ports(const std::string& to) {
    HollowPorts out;
    if (const auto port = base::parse_number<std::uint16_t>(to))
        out.port = *port;
    else
        out.text = text_of(to, "this pod is simulated: nothing is listening").value_or("");
    return out;
}

}  // namespace

HollowKubelets::HollowKubelets(base::Loop& loop, HollowKubeletOptions options, HollowPods pods)
    : loop_(loop), options_(std::move(options)), pods_(std::move(pods)) {}

base::Status HollowKubelets::start(const std::vector<std::string>& nodes) {
    TRY(const net::ServerTls tls, make_tls(options_.authority));
    for (std::size_t i = 0; i < std::min(nodes.size(), kMostServers); ++i) {
        auto kubelet = std::make_unique<Kubelet>();
        kubelet->node = nodes[i];
        // 127.16.0.1 for 172.16.0.1: all of 127.0.0.0/8 is this host.
        kubelet->address = options_.address.empty()
                               ? "127" + hollow_node_ip(static_cast<int>(i)).substr(3)
                               : options_.address;
        net::ServerOptions options;
        options.name = "kubelet of " + nodes[i];
        options.address = kubelet->address;
        options.tls = tls;
        net::ServerHandlers handlers;
        handlers.on_exchange = [this, k = kubelet.get()](std::shared_ptr<net::Exchange> exchange) {
            return serve(k, std::move(exchange));
        };
        auto server = std::make_unique<net::Server>(loop_, std::move(options), std::move(handlers));
        TRY(kubelet->port, server->listen());
        kubelet->server = std::move(server);
        kubelets_.push_back(std::move(kubelet));
    }
    return {};
}

base::Awaitable<void> HollowKubelets::stop() {
    for (const auto& kubelet : kubelets_)
        co_await kubelet->server->stop(kDrain);
}

void HollowKubelets::describe(int index, Node* node) const {
    const auto& kubelet =
        kubelets_[std::min(static_cast<std::size_t>(index), kubelets_.size() - 1)];
    auto* status = node->mutable_status();
    auto* address = status->add_addresses();
    address->set_type("InternalIP");
    address->set_address(kubelet->address);
    auto* all = status->mutable_addresses();
    std::rotate(all->begin(), all->end() - 1, all->end());
    status->mutable_daemonendpoints()->mutable_kubeletendpoint()->set_port(kubelet->port);
}

base::Awaitable<void> HollowKubelets::serve(Kubelet* kubelet,
                                            std::shared_ptr<net::Exchange> exchange) {
    const auto done = co_await answer(kubelet, exchange);
    if (done || exchange->started()) co_return;
    int status = 500;
    if (done.error().code == base::Code::kNotFound) status = 404;
    if (done.error().code == base::Code::kInvalidArgument) status = 400;
    if (done.error().code == base::Code::kPermissionDenied) status = 403;
    exchange->respond(net::Response::of(status, done.error().message));
}

base::Task<void> HollowKubelets::answer(Kubelet* kubelet, std::shared_ptr<net::Exchange> exchange) {
    const std::string path(exchange->request().path());
    const auto now = api::wall_now();
    std::optional<net::Response> out;
    if (path == "/healthz") out = net::Response::of(200, "ok");
    if (path == "/metrics/resource")
        out = net::Response::of(
            200, resource_metrics(kubelet->meter.read(pods_.on_node(kubelet->node), now), now),
            "text/plain; version=0.0.4; charset=utf-8");
    if (path == "/stats/summary")
        out = net::Response::of(
            200,
            stats_summary(kubelet->node, kubelet->meter.read(pods_.on_node(kubelet->node), now),
                          now),
            "application/json");
    const auto peer = exchange->peer();
    const bool may_look = options_.authority.empty() || (peer != nullptr && peer->verified);
    if (!out && !may_look)
        co_return base::Error(base::Code::kPermissionDenied,
                              "the API server needs a --kubelet-client-certificate that the hollow "
                              "nodes' --ca-file has signed");
    if (path == "/pods" || path == "/pods/")
        out = net::Response::of(200, pod_list(pods_.on_node(kubelet->node)), "application/json");
    if (out) {
        exchange->respond(std::move(*out));
        co_return base::Status();
    }
    std::vector<std::string> parts;
    boost::split(parts, std::string_view(path).substr(1), [](char c) { return c == '/'; });
    co_return co_await answer_for_pod(exchange, std::move(parts));
}

base::Task<void> HollowKubelets::answer_for_pod(std::shared_ptr<net::Exchange> exchange,
                                                std::vector<std::string> path) {
    const std::string& what = path[0];
    const bool is_port = what == "portForward";
    const bool known = is_port || what == "containerLogs" || what == "exec" || what == "attach";
    if (!known || path.size() != (is_port ? 3 : 4)) co_return base::not_found("404 page not found");
    const auto pod = pods_.find(api::key_of(path[1], path[2]));
    if (pod == nullptr) co_return base::not_found("pod does not exist");
    if (is_port) {
        HollowPorts to = read_ports(options_.port_forward_to);
        co_return co_await forward_hollow_ports(exchange, std::move(to));
    }
    const std::string& container = path[3];
    if (!has_container(*pod, container))
        co_return base::not_found(fmt::format("container not found (\"{}\")", container));
    if (what == "containerLogs") co_return co_await send_logs(exchange, pod, container);
    CO_TRY(std::string text,
           text_of(options_.exec_file, "this pod is simulated: no command was run"));
    co_return co_await run_hollow_command(exchange, std::move(text));
}

base::Task<void> HollowKubelets::send_logs(std::shared_ptr<net::Exchange> exchange,
                                           api::Ptr<Pod> pod, std::string container) {
    const std::string namespace_name = pod->metadata().namespace_();
    const std::string name = pod->metadata().name();
    auto options = LogOptions::from(net::parse_query(exchange->request().query()), api::wall_now());
    if (options.previous)
        co_return base::invalid_argument(fmt::format(
            "previous terminated container \"{}\" in pod \"{}\" not found", container, name));
    const std::string line =
        fmt::format("container {} of the hollow pod {}/{}", container, namespace_name, name);
    CO_TRY(std::string text, text_of(options_.logs_file, line));
    exchange->start(200, {{"content-type", "text/plain"}});
    std::size_t sent = text.size();
    text = cut_log(text, running_since(*pod), &options);
    options.tail_lines.reset();
    for (;;) {
        if (!text.empty()) CO_TRY_VOID(exchange->write(std::exchange(text, {})));
        CO_TRY_VOID(co_await exchange->drained(kMostUnsent));
        if (!options.follow || options.limit_bytes == 0 || api::is_terminal(*pod)) break;
        if (auto slept = co_await base::sleep_for(kLookForMore); !slept) break;
        pod = pods_.find(api::key_of(namespace_name, name));
        if (pod == nullptr || exchange->closed()) break;
        // The file may have grown, or begun anew.
        std::error_code ec;
        if (std::filesystem::file_size(options_.logs_file, ec) == sent || ec) continue;
        CO_TRY(std::string now, text_of(options_.logs_file, line));
        text = now.size() > sent ? now.substr(sent) : std::string();
        sent = now.size();
        text = cut_log(text, api::wall_now(), &options);
    }
    exchange->finish();
    co_return base::Status();
}

}  // namespace tools
