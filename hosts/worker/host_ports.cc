#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstring>
#include <fstream>
#include <set>
#include <sstream>

#include "api/ip.h"
#include "hosts/worker/host_network.h"

namespace tools {

namespace {

// As /proc/net/tcp shows it: 32-bit words in the host's byte order.
std::string proc_net_address(const std::string& address) {
    const auto ip = api::read_ip(address);
    std::string out;
    for (int at = 0; ip && at < ip->address.bits() / 8; at += 4) {
        std::uint32_t word = 0;
        std::memcpy(&word, ip->address.bytes.data() + at, sizeof word);
        out += fmt::format("{:08X}", word);
    }
    return out;
}

}  // namespace

std::string listening_ports(const std::string& address) {
    const std::string own = proc_net_address(address);
    std::set<std::string> out;
    for (const std::string name : {"tcp", "tcp6", "udp", "udp6"}) {
        const bool is_tcp = name.starts_with("tcp");
        std::ifstream table("/proc/net/" + name);
        std::string line;
        std::getline(table, line);
        while (std::getline(table, line)) {
            std::string number, local, remote, state;
            std::istringstream(line) >> number >> local >> remote >> state;
            // The kernel lists TCP's listeners first, and a host may have very many connections.
            if (is_tcp && state != "0A") break;
            const std::size_t colon = local.find(':');
            if (colon == local.npos || (!is_tcp && state != "07")) continue;
            const std::string ip = local.substr(0, colon);
            if (ip.find_first_not_of('0') == ip.npos || ip.ends_with(own))
                out.insert(fmt::format("{}/{}", is_tcp ? "TCP" : "UDP",
                                       std::strtol(local.c_str() + colon + 1, nullptr, 16)));
        }
    }
    return fmt::to_string(fmt::join(out, " "));
}

}  // namespace tools
