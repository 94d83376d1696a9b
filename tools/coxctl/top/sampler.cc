#include "tools/coxctl/top/sampler.h"

#include <fmt/format.h>

#include <algorithm>

namespace top {
namespace {

constexpr std::size_t kMaxServers = 64;
constexpr const char* kLeases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/";

base::Result<Server> load_of(const base::Result<net::Response>& response) {
    if (!response) return base::unavailable("unreachable: " + response.error().message);
    switch (response->status) {
        case 200:
            return parse_load(response->text());
        case 401:
            return base::Error(base::Code::kUnauthenticated,
                               "the server rejected the kubeconfig's credentials");
        case 403:
            return base::Error(base::Code::kPermissionDenied,
                               "forbidden: coxctl top needs the permission to get the non-resource "
                               "URL /debug/load");
        case 404:
            return base::not_found(
                "the server has no /debug/load: it is an older release, or not Coxswain");
        default:
            return base::unavailable(
                fmt::format("GET /debug/load failed with status {}", response->status));
    }
}

Holder holder_of(const base::Result<net::Response>& response) {
    if (!response) return {"", "no response"};
    if (response->status == 404) return {};
    if (response->status == 403) return {"", "forbidden"};
    if (response->status != 200) return {"", fmt::format("status {}", response->status)};
    auto name = parse_holder(response->text());
    return name ? Holder{std::move(*name), ""} : Holder{"", name.error().message};
}

}  // namespace

Sampler::Sampler(base::Loop& loop, api::Kubeconfig kubeconfig, base::Millis timeout,
                 std::function<void()> changed)
    : loop_(loop),
      kubeconfig_(std::move(kubeconfig)),
      timeout_(timeout),
      changed_(std::move(changed)),
      tasks_(loop) {
    entry_.client = std::make_unique<net::HttpClient>(loop_, kubeconfig_.client);
}

void Sampler::refresh() {
    start(&entry_);
    for (auto& [address, source] : servers_)
        if (!is_entry(address))
            start(&source);
        else if (source.client)
            source.latest.reset();
    for (Lease* lease : {&controllers_, &scheduler_}) {
        if (std::exchange(lease->is_busy, true)) continue;
        ++open_requests_;
        tasks_.spawn("lease", read_lease(lease));
    }
}

void Sampler::start(Source* source) {
    if (!source->client || tasks_.stopping() || std::exchange(source->is_busy, true)) return;
    ++open_requests_;
    tasks_.spawn("load", read_load(source));
}

bool Sampler::is_entry(const std::string& address) const {
    return entry_.latest && *entry_.latest && (*entry_.latest)->address == address;
}

void Sampler::discover(const std::string& address) {
    const auto endpoint = net::Endpoint::parse(address);
    if (!endpoint || servers_.contains(address) || servers_.size() >= kMaxServers) return;
    // It becomes a Host header.
    if (std::ranges::any_of(address, [](char c) { return c <= ' ' || c > '~'; })) return;
    Source& source = servers_[address];
    net::ClientOptions options = kubeconfig_.client;
    options.endpoint = *endpoint;
    if (options.tls && options.tls->server_name.empty()) options.tls->server_name = "kubernetes";
    // The addresses come from an EndpointSlice, and only TLS proves that they are API servers.
    if (options.tls && options.tls->skip_verify && !options.bearer_token.empty())
        source.latest = base::unavailable("not sampled: the kubeconfig does not verify TLS");
    else
        source.client = std::make_unique<net::HttpClient>(loop_, std::move(options));
    if (!is_entry(address)) start(&source);
}

base::Task<net::Response> Sampler::get(net::HttpClient* client, std::string path) const {
    net::Request request;
    request.target = std::move(path);
    request.headers = kubeconfig_.impersonation;
    request.headers.add("accept", "application/json");
    return client->send(std::move(request), timeout_);
}

base::Awaitable<void> Sampler::read_load(Source* source) {
    const auto response = co_await get(source->client.get(), "/debug/load");
    const base::Result<Server> server = load_of(response);
    source->latest = server;
    if (server)
        for (const std::string& peer : server->peers)
            discover(peer);
    source->is_busy = false;
    --open_requests_;
    changed_();
}

base::Awaitable<void> Sampler::read_lease(Lease* lease) {
    net::HttpClient* client = entry_.client.get();
    if (entry_.latest && !*entry_.latest)
        for (const auto& [address, source] : servers_)
            if (source.latest && *source.latest) client = source.client.get();
    std::string path = std::string(kLeases) + lease->name;
    const auto response = co_await get(client, std::move(path));
    lease->holder = holder_of(response);
    lease->is_busy = false;
    --open_requests_;
    changed_();
}

std::optional<base::Status> Sampler::entry_status() const {
    if (!entry_.latest) return std::nullopt;
    if (*entry_.latest) return base::Status();
    return base::Status(
        entry_.latest->error().with_context(kubeconfig_.client.endpoint.to_string()));
}

Sample Sampler::sample() const {
    std::map<std::string, Server> by_address;
    const auto add = [&](const std::string& address, const Source& source) {
        Server& server = by_address[address] = {};
        if (source.latest && *source.latest)
            server = **source.latest;
        else
            server.error = source.latest ? source.latest->error().message : "no response yet";
        server.address = address;
    };
    for (const auto& [address, source] : servers_)
        add(address, source);
    if (entry_.latest && *entry_.latest)
        add((*entry_.latest)->address, entry_);
    else
        add(kubeconfig_.client.endpoint.to_string(), entry_);
    Sample out{{}, controllers_.holder, scheduler_.holder};
    for (auto& [address, server] : by_address)
        out.servers.push_back(std::move(server));
    return out;
}

base::Awaitable<void> Sampler::stop() {
    entry_.client->close();
    for (auto& [address, source] : servers_)
        if (source.client) source.client->close();
    co_await tasks_.stop();
}

}  // namespace top
