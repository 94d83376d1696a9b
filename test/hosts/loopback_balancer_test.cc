// Bursts of dials through the workers' balancer. It counts a handshake's flights and does not read
// them, so single letters stand in for TLS.

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <future>

#include "hosts/worker/balancer.h"

namespace tools {
namespace {

using Tcp = boost::asio::ip::tcp;

struct LoopbackBalancerTest : testing::Test {
    static constexpr int kDials = 16;

    static Tcp::endpoint on_loopback(Entrance entrance, std::uint16_t port) {
        return {boost::asio::ip::address_v4({127, 0, 0, std::uint8_t(entrance)}), port};
    }
    static void put(Tcp::socket& socket, char letter) {
        ::send(socket.native_handle(), &letter, 1, MSG_NOSIGNAL);
    }
    // 0 at the end of the connection.
    static char get(Tcp::socket& socket) {
        char letter = 0;
        return ::recv(socket.native_handle(), &letter, 1, 0) == 1 ? letter : '\0';
    }

    // Does one handshake at a time, until a connection starts with q. Health checks fail.
    void serve() {
        std::vector<Tcp::socket> established;
        for (char first = 0; first != 'q';) {
            Tcp::socket socket = server.accept();
            first = get(socket);
            if (first != 'a') continue;
            put(socket, 'b');
            if (get(socket) == 'c') put(socket, 'd');
            established.push_back(std::move(socket));
        }
    }

    // Dials at once, as client-go does, and returns the number of completed handshakes.
    int handshakes_of_burst(Entrance entrance) {
        std::uint16_t port = 0;
        std::unique_ptr<LoopbackBalancer> balancer;
        while (!balancer) {
            port = Tcp::acceptor(context, on_loopback(entrance, 0)).local_endpoint().port();
            if (auto started = LoopbackBalancer::start(port, {})) balancer = std::move(*started);
        }
        balancer->set_servers({"127.0.0.1:" + std::to_string(server.local_endpoint().port())});
        const auto serving = std::async(std::launch::async, [this] { serve(); });
        std::vector<Tcp::socket> sockets;
        for (int i = 0; i < kDials; ++i) {
            sockets.emplace_back(context).connect(on_loopback(entrance, port));
            put(sockets.back(), 'a');
        }
        std::vector<std::future<bool>> handshakes;
        handshakes.reserve(kDials);
        for (Tcp::socket& socket : sockets)
            handshakes.push_back(std::async(std::launch::async, [&socket] {
                if (get(socket) == 'b') put(socket, 'c');
                return get(socket) == 'd';
            }));
        int completed = 0;
        for (auto& handshake : handshakes)
            completed += int(handshake.get());
        Tcp::socket last(context);
        last.connect(server.local_endpoint());
        put(last, 'q');
        serving.wait();
        return completed;
    }

    boost::asio::io_context context;
    Tcp::acceptor server{context, on_loopback(Entrance::kAnyClient, 0)};
};

TEST_F(LoopbackBalancerTest, ABurstOfAProgramCostsOneHandshake) {
    // A second dial passes if this process stalls for the gate's patience.
    const int handshakes = handshakes_of_burst(Entrance::kKubelet);
    EXPECT_TRUE(handshakes == 1 || handshakes == 2) << handshakes;
}

TEST_F(LoopbackBalancerTest, OtherClientsKeepAllTheirConnections) {
    EXPECT_EQ(handshakes_of_burst(Entrance::kAnyClient), kDials);
}

}  // namespace
}  // namespace tools
