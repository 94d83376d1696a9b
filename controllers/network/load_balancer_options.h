#pragma once
// The settings of the controller that gives LoadBalancer Services the Nodes' addresses.

#include <set>

namespace controllers {

struct LoadBalancerOptions {
    // Otherwise the controller only withdraws the addresses that it has published.
    bool publishes = false;
    // No Service gets these, even while their servers are down.
    std::set<int> cluster_tcp_ports;
    std::set<int> cluster_udp_ports;
    int first_node_port = 0;
    int last_node_port = 0;
};

}  // namespace controllers
