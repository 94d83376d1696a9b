// Usage: balancers COUNT CA-FILE HOST:PORT...
// Runs the balancers of COUNT workers in front of these API servers, until its input ends. It
// prints the URL that each worker's kubelet would use, and then an empty line.

#include <fmt/format.h>

#include <cstdio>

#include "hosts/worker/balancer.h"

int main(int argc, char** argv) {
    const std::vector<std::string> arguments(argv, argv + argc);
    if (arguments.size() < 4) return 64;
    net::ClientTls tls;
    tls.ca = net::PemSource::from_file(arguments[2]);
    std::vector<std::unique_ptr<tools::LoopbackBalancer>> balancers;
    for (std::uint16_t port = 2000; balancers.size() < std::stoul(arguments[1]); ++port) {
        if (port == 0) return 1;
        auto started = tools::LoopbackBalancer::start(port, tls);
        if (!started) continue;
        (*started)->set_servers({arguments.begin() + 3, arguments.end()});
        balancers.push_back(std::move(*started));
        fmt::print("{}\n", tools::balancer_url(tools::Entrance::kKubelet, port));
    }
    fmt::print("\n");
    (void)std::fflush(stdout);
    while (std::getchar() != EOF) {
    }
}
