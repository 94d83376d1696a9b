#include "simulate/hollow/wire/wire_nodes.h"

#include <fmt/format.h>

#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <cstdio>
#include <deque>

#include "base/file.h"
#include "base/log.h"
#include "net/pki.h"
#include "simulate/hollow/wire/wire_node.h"

namespace tools {

struct WireNodes::Impl {
    Impl(base::Loop& loop, wire::Identities identities, WireNodesOptions o)
        : options(std::move(o)),
          fleet(loop, std::move(identities)),
          signals(loop.context(), SIGUSR1),
          reporter(loop) {}

    base::Status resolve(const net::Endpoint& server) {
        boost::system::error_code error;
        const auto found = boost::asio::ip::tcp::resolver(fleet.loop.context())
                               .resolve(server.host, std::to_string(server.port), error);
        if (error) return base::unavailable("--server: " + server.host + ": " + error.message());
        fleet.server = server;
        fleet.server_address = *found.begin();
        return {};
    }

    base::Status create_nodes() {
        TRY(proxy_certificate, fleet.identities.issue("system:kube-proxy", ""));
        for (int i = 0; i < options.count; ++i) {
            wire::WireNode::Options node;
            node.name = options.prefix + std::to_string(i);
            node.index = i;
            TRY(node.certificate,
                fleet.identities.issue("system:node:" + node.name, "system:nodes"));
            node.proxy_certificate = proxy_certificate.get();
            nodes.emplace_back(fleet, std::move(node));
        }
        return {};
    }

    // Runs `step` for every node, a limited number at a time.
    void sweep(base::Awaitable<void> (wire::WireNode::*step)()) {
        CHECK(sweepers == 0, "one sweep at a time");
        next_node = 0;
        sweepers = std::min(options.concurrency, options.count);
        for (int i = sweepers; i > 0; --i)
            fleet.tasks.spawn("sweep", sweep_part(step));
    }

    base::Awaitable<void> sweep_part(base::Awaitable<void> (wire::WireNode::*step)()) {
        while (next_node < nodes.size()) {
            wire::WireNode* const node = &nodes[next_node++];
            co_await (node->*step)();
        }
        // No node's first heartbeat waits for the lists of the others.
        if (--sweepers == 0 && step == &wire::WireNode::join) sweep(&wire::WireNode::watch);
    }

    void await_signal() {
        signals.async_wait([this](const boost::system::error_code& error, int) {
            if (error) return;
            if (sweepers == 0)
                sweep(&wire::WireNode::relist);
            else
                LOG_WARN("hollow", "ignoring SIGUSR1: nodes are still joining or listing");
            await_signal();
        });
    }

    void report() {
        std::puts(fleet.stats.take_report().c_str());
        std::fflush(stdout);
    }

    WireNodesOptions options;
    wire::Fleet fleet;
    net::CertPtr proxy_certificate;
    std::deque<wire::WireNode> nodes;
    boost::asio::signal_set signals;
    base::Timer reporter;
    std::size_t next_node = 0;
    int sweepers = 0;
};

WireNodes::WireNodes(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
WireNodes::~WireNodes() = default;

base::Result<std::unique_ptr<WireNodes>> WireNodes::create(base::Loop& loop,
                                                           const net::ClientOptions& client,
                                                           WireNodesOptions options) {
    constexpr std::size_t kSpareFiles = 32;
    if (!client.tls)
        return base::invalid_argument(
            "--wire cannot be used with --insecure: nodes authenticate with client certificates");
    const std::size_t files = 2 * static_cast<std::size_t>(options.count) + kSpareFiles;
    if (files > base::max_open_files())
        return base::invalid_argument(fmt::format(
            "--count {} with --wire needs {} open files, but the limit is {}: raise it with "
            "ulimit -n, or run several processes with different values of --name-prefix",
            options.count, files, base::max_open_files()));
    TRY(auto identities, wire::Identities::create(*client.tls));
    auto impl = std::make_unique<Impl>(loop, std::move(identities), std::move(options));
    impl->fleet.start_delay = impl->options.start_delay;
    impl->fleet.handshake_slots = impl->options.concurrency;
    TRY_VOID(impl->resolve(client.endpoint));
    TRY_VOID(impl->create_nodes());
    return std::unique_ptr<WireNodes>(new WireNodes(std::move(impl)));
}

base::Result<net::ClientOptions> WireNodes::administrator(net::ClientOptions client) {
    CHECK(client.tls.has_value(), "create() requires TLS");
    net::KeyPair ca;
    TRY(ca.certificate, base::read_file(client.tls->certificate.file));
    TRY(ca.key, base::read_file(client.tls->key.file));
    const net::CertificateSpec spec{
        .common_name = "hollow-nodes", .organizations = {"system:masters"}, .client = true};
    TRY(net::KeyPair own, net::issue_certificate(ca, spec));
    client.tls->certificate = net::PemSource::from_text(std::move(own.certificate));
    client.tls->key = net::PemSource::from_text(std::move(own.key));
    return client;
}

void WireNodes::join() {
    impl_->sweep(&wire::WireNode::join);
    impl_->await_signal();
    impl_->reporter.every(impl_->options.report_interval, [self = impl_.get()] { self->report(); });
}

base::Awaitable<void> WireNodes::stop() {
    impl_->signals.cancel();
    impl_->reporter.cancel();
    impl_->report();
    for (auto& node : impl_->nodes)
        node.close();
    co_await impl_->fleet.tasks.stop();
}

}  // namespace tools
