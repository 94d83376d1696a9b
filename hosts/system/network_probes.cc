#include "hosts/system/network_probes.h"

#include <absl/cleanup/cleanup.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <linux/sockios.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <netpacket/packet.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <future>
#include <set>
#include <thread>

#include "hosts/system/own_address.h"
#include "net/http.h"

namespace tools {

using namespace std::string_literals;

namespace {

using ProbeClock = std::chrono::steady_clock;
using ResolvedAddresses = base::Result<std::shared_ptr<addrinfo>>;

// getaddrinfo() has no timeout, so a lookup may outlive the probe.
ResolvedAddresses resolve_within(const net::Endpoint& endpoint, base::Millis timeout) {
    const auto look_up = [endpoint]() -> ResolvedAddresses {
        addrinfo hints{.ai_socktype = SOCK_STREAM}, *found = nullptr;
        if (const int error = ::getaddrinfo(endpoint.host.c_str(),
                                            std::to_string(endpoint.port).c_str(), &hints, &found))
            return base::unavailable(::gai_strerror(error));
        return std::shared_ptr<addrinfo>(found, ::freeaddrinfo);
    };
    if (!ip_bytes(endpoint.host).empty()) return look_up();
    std::packaged_task<ResolvedAddresses()> task(look_up);
    auto result = task.get_future();
    std::thread(std::move(task)).detach();
    if (result.wait_for(timeout) == std::future_status::ready) return result.get();
    return base::unavailable("DNS has not responded in time");
}

// EINPROGRESS after the timeout.
int connect_socket(int fd, const addrinfo* to, base::Millis timeout) {
    const timeval limit{timeout.count() / 1000, timeout.count() % 1000 * 1000 + 1};
    ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    return ::connect(fd, to->ai_addr, to->ai_addrlen) == 0 ? 0 : errno;
}

int connect_error(const addrinfo* to, base::Millis timeout) {
    const int fd = ::socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const absl::Cleanup close = [fd] { ::close(fd); };
    return connect_socket(fd, to, timeout);
}

// Whether the peer has neither acknowledged `bytes` nor closed the connection by the deadline.
bool is_lost(int fd, std::string_view bytes, ProbeClock::time_point deadline) {
    if (::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT) < 0) return false;
    for (pollfd closed{fd, POLLIN}; ::poll(&closed, 1, 1) == 0;) {
        const bool is_late = ProbeClock::now() > deadline;
        if (int unacknowledged = 0;
            ::ioctl(fd, SIOCOUTQ, &unacknowledged) != 0 || unacknowledged == 0)
            return false;
        if (is_late) return true;
    }
    return false;
}

// True only if a small segment arrives, and a full one does not in twice the time.
bool loses_full_segment(const addrinfo* to, base::Millis timeout) {
    constexpr int kMaxRecordBytes = 16'000;
    const auto began = ProbeClock::now();
    const int fd = ::socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const absl::Cleanup close = [fd] { ::close(fd); };
    // The header of a long TLS record, so that the server waits for the rest.
    if (connect_socket(fd, to, timeout / 3) != 0 ||
        is_lost(fd, "\x16\x03\x01\x40\x00"s, began + timeout / 3))
        return false;
    int segment = 0;
    socklen_t size = sizeof segment;
    ::getsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &segment, &size);
    return is_lost(fd, std::string(std::size_t(std::min(segment, kMaxRecordBytes)), '\0'),
                   ProbeClock::now() + timeout * 2 / 3);
}

// Several trials tell this from random loss.
bool loses_full_segments(const addrinfo* to, base::Millis timeout) {
    constexpr int kTrials = 4;
    for (int trial = 0; trial < kTrials; ++trial)
        if (!loses_full_segment(to, timeout / kTrials)) return false;
    return true;
}

std::string probe_port(const std::string& address, base::Millis patience, bool with_full_size) {
    const auto deadline = ProbeClock::now() + patience;
    const auto time_left = [deadline] {
        return std::max(base::Millis(1),
                        std::chrono::ceil<base::Millis>(deadline - ProbeClock::now()));
    };
    const auto endpoint = net::Endpoint::parse(address);
    if (!endpoint) return endpoint.error().message;
    const auto list = resolve_within(*endpoint, patience * 3 / 4);
    if (!list)
        return fmt::format("{}{}: {}", kPortUnresolved, endpoint->host, list.error().message);
    const addrinfo* found = list->get();
    const base::Millis timeout = time_left();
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
        if (error == 0)
            return with_full_size && loses_full_segments(one, time_left()) ? kPortSmallOnly
                                                                           : kPortOpen;
        for (auto& attempt : later)
            if (attempt.get() == 0) return kPortLossy;
    }
    return error == EINPROGRESS ? kPortTimedOut : std::generic_category().message(error);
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

// As is_claimed_on_link(). For IPv4, `macs` gets all who respond, unless it is null.
base::Result<bool> find_claims(const std::string& interface, const std::string& ip,
                               std::set<std::string>* macs) {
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
    return solicit(fd, link, probe, [&](const std::string& packet) {
        if (packet.substr(14, 4) != ip) return false;
        const std::vector<unsigned char> sender(packet.begin() + 8, packet.begin() + 14);
        if (macs != nullptr) macs->insert(fmt::format("{:02x}", fmt::join(sender, ":")));
        return macs == nullptr;
    });
}

bool is_in_subnet_of(const InterfaceAddress& own, const std::string& ip) {
    for (std::size_t i = 0; i < ip.size(); ++i)
        if (((ip[i] ^ own.ip.at(i)) & own.mask.at(i)) != 0) return false;
    return true;
}

}  // namespace

std::map<std::string, std::string> probe_ports(const std::vector<std::string>& addresses,
                                               base::Millis timeout,
                                               const std::vector<std::string>& full_size) {
    std::map<std::string, std::future<std::string>> probes;
    for (const std::string& address : addresses)
        if (!probes.contains(address))
            probes[address] = std::async(std::launch::async, probe_port, address, timeout,
                                         std::ranges::count(full_size, address) > 0);
    std::map<std::string, std::string> out;
    for (auto& [address, result] : probes)
        out[address] = result.get();
    return out;
}

base::Result<bool> is_claimed_on_link(const std::string& interface, const std::string& ip) {
    return find_claims(interface, ip, nullptr);
}

std::vector<std::string> claimants_of(const std::string& ip) {
    const std::string bytes = ip_bytes(ip);
    const auto all = interface_addresses().value_or(std::vector<InterfaceAddress>());
    const auto own = std::ranges::find_if(all, [&](const InterfaceAddress& one) {
        return bytes.size() == 4 && one.ip.size() == 4 && one.mask.size() == 4 &&
               (one.flags & IFF_LOOPBACK) == 0 && is_in_subnet_of(one, bytes);
    });
    std::set<std::string> macs;
    if (own != all.end()) (void)find_claims(own->interface, bytes, &macs);
    return {macs.begin(), macs.end()};
}

}  // namespace tools
