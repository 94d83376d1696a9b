#include "hosts/system/network_probes.h"

#include <absl/cleanup/cleanup.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstring>
#include <future>

#include "net/http.h"

namespace tools {

using namespace std::string_literals;

namespace {

// EINPROGRESS after the timeout.
int connect_error(const addrinfo* to, base::Millis timeout) {
    const int fd = ::socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const absl::Cleanup close = [fd] { ::close(fd); };
    const timeval limit{timeout.count() / 1000, timeout.count() % 1000 * 1000 + 1};
    ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    return ::connect(fd, to->ai_addr, to->ai_addrlen) == 0 ? 0 : errno;
}

std::string probe_port(const std::string& address, base::Millis timeout) {
    const auto endpoint = net::Endpoint::parse(address);
    if (!endpoint) return endpoint.error().message;
    addrinfo hints{.ai_socktype = SOCK_STREAM}, *found = nullptr;
    if (const int error = ::getaddrinfo(endpoint->host.c_str(),
                                        std::to_string(endpoint->port).c_str(), &hints, &found))
        return ::gai_strerror(error);
    const absl::Cleanup free_list = [found] { ::freeaddrinfo(found); };
    // TCP takes a second to repeat a lost packet, so more attempts begin while the first waits.
    constexpr int kSteps = 6;
    int error = 0;
    for (const addrinfo* one = found; one != nullptr && error != EINPROGRESS; one = one->ai_next) {
        auto first = std::async(std::launch::async, connect_error, one, timeout);
        std::vector<std::future<int>> later;
        for (int left = kSteps - 1;
             left > 0 && first.wait_for(timeout / kSteps) == std::future_status::timeout; --left)
            later.push_back(
                std::async(std::launch::async, connect_error, one, timeout * left / kSteps));
        error = first.get();
        if (error == 0) return kPortOpen;
        for (auto& attempt : later)
            if (attempt.get() == 0) return kPortLossy;
    }
    return std::generic_category().message(error == EINPROGRESS ? ETIMEDOUT : error);
}

// Sends `probe` three times, and returns whether a packet that `is_claim` has arrived.
template <class Address, class Predicate>
base::Result<bool> solicit(int fd, const Address& to, const std::string& probe,
                           Predicate is_claim) {
    constexpr base::Millis kInterval{200};
    for (int attempt = 0; attempt < 3; ++attempt) {
        if (::sendto(fd, probe.data(), probe.size(), 0, reinterpret_cast<const sockaddr*>(&to),
                     sizeof to) < 0)
            return base::errno_error(errno, "send a probe");
        pollfd readable{fd, POLLIN};
        for (const auto until = std::chrono::steady_clock::now() + kInterval;
             std::chrono::steady_clock::now() < until &&
             ::poll(&readable, 1, int(kInterval.count())) > 0;)
            if (std::string packet(64, '\0');
                ::recv(fd, packet.data(), packet.size(), 0) > 0 && is_claim(packet))
                return true;
    }
    return false;
}

}  // namespace

std::map<std::string, std::string> probe_ports(const std::vector<std::string>& addresses,
                                               base::Millis timeout) {
    std::map<std::string, std::future<std::string>> probes;
    for (const std::string& address : addresses)
        if (!probes.contains(address))
            probes[address] = std::async(std::launch::async, probe_port, address, timeout);
    std::map<std::string, std::string> out;
    for (auto& [address, result] : probes)
        out[address] = result.get();
    return out;
}

base::Result<bool> is_claimed_on_link(const std::string& interface, const std::string& ip) {
    const unsigned index = ::if_nametoindex(interface.c_str());
    const int fd = ip.size() == 4 ? ::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0)
                                  : ::socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6);
    if (fd < 0) return base::errno_error(errno, "open a raw socket");
    const absl::Cleanup close = [fd] { ::close(fd); };
    ifreq device{};
    interface.copy(device.ifr_name, IFNAMSIZ - 1);
    if (::ioctl(fd, SIOCGIFHWADDR, &device) != 0) return base::errno_error(errno, interface);
    const std::string mac(device.ifr_hwaddr.sa_data, ETH_ALEN);
    if (ip.size() == 16) {
        constexpr int kHops = 255;
        ::setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &kHops, sizeof kHops);
        sockaddr_in6 group{.sin6_family = AF_INET6, .sin6_scope_id = index};
        const std::string solicited_node = "\xff\2\0\0\0\0\0\0\0\0\0\1\xff"s + ip.substr(13);
        std::memcpy(&group.sin6_addr, solicited_node.data(), sizeof group.sin6_addr);
        // Without the option for the source's link-layer address, Linux does not respond.
        const std::string probe = "\x87\0\0\0\0\0\0\0"s + ip + "\1\1" + mac;
        return solicit(fd, group, probe, [&](const std::string& packet) {
            return packet[0] == '\x88' && packet.substr(8, 16) == ip;
        });
    }
    sockaddr_ll link{AF_PACKET, htons(ETH_P_ARP), int(index)};
    link.sll_halen = ETH_ALEN;
    if (::bind(fd, reinterpret_cast<sockaddr*>(&link), sizeof link) != 0)
        return base::errno_error(errno, interface);
    // A request for IPv4 over Ethernet, without a sender's IP address.
    const std::string probe = "\0\1\x08\0\6\4\0\1"s + mac + std::string(4 + ETH_ALEN, '\0') + ip;
    std::memset(link.sll_addr, 0xff, ETH_ALEN);
    return solicit(fd, link, probe,
                   [&](const std::string& packet) { return packet.substr(14, 4) == ip; });
}

}  // namespace tools
