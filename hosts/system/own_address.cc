#include "hosts/system/own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <memory>
#include <sstream>

#include "net/http.h"

namespace tools {

namespace {

// The interface of IPv4's default route; "" when there is none.
std::string default_interface() {
    std::ifstream routes("/proc/net/route");
    std::string line;
    std::getline(routes, line);  // what the columns are
    while (std::getline(routes, line)) {
        std::istringstream words(line);
        std::string name, destination;
        words >> name >> destination;
        if (destination == "00000000") return name;
    }
    return {};
}

// 4 or 16 bytes, or none.
std::string bytes_of_address(const sockaddr* address) {
    if (address != nullptr && address->sa_family == AF_INET)
        return {reinterpret_cast<const char*>(address) + offsetof(sockaddr_in, sin_addr), 4};
    if (address != nullptr && address->sa_family == AF_INET6)
        return {reinterpret_cast<const char*>(address) + offsetof(sockaddr_in6, sin6_addr), 16};
    return "";
}

// Of all interfaces that are up.
std::vector<InterfaceAddress> addresses() {
    auto out = interface_addresses().value_or(std::vector<InterfaceAddress>());
    std::erase_if(out, [](const InterfaceAddress& a) { return (a.flags & IFF_UP) == 0; });
    return out;
}

std::string ip_text(const std::string& bytes) {
    char text[INET6_ADDRSTRLEN] = {};
    ::inet_ntop(bytes.size() == 4 ? AF_INET : AF_INET6, bytes.data(), text, sizeof text);
    return text;
}

// Of a host and port; null when the name is not known.
using Found = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;
Found look_up(const std::string& host, std::uint16_t port) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_DGRAM;
    addrinfo* list = nullptr;
    if (::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &list) != 0)
        list = nullptr;
    return {list, ::freeaddrinfo};
}

std::string text_of(const sockaddr* address, socklen_t size) {
    char text[NI_MAXHOST] = {};
    ::getnameinfo(address, size, text, sizeof text, nullptr, 0, NI_NUMERICHOST);
    return text;
}

}  // namespace

base::Result<std::vector<InterfaceAddress>> interface_addresses() {
    ifaddrs* list = nullptr;
    if (::getifaddrs(&list) != 0) return base::errno_error(errno, "getifaddrs");
    std::vector<InterfaceAddress> out;
    for (const ifaddrs* i = list; i != nullptr; i = i->ifa_next)
        if (const std::string ip = bytes_of_address(i->ifa_addr); !ip.empty())
            out.push_back({i->ifa_name, ip, bytes_of_address(i->ifa_netmask), i->ifa_flags});
    ::freeifaddrs(list);
    return out;
}

std::string ip_bytes(const std::string& text) {
    const bool is_v6 = text.find(':') != text.npos;
    std::string bytes(is_v6 ? 16 : 4, '\0');
    const bool is_valid = ::inet_pton(is_v6 ? AF_INET6 : AF_INET, text.c_str(), bytes.data()) == 1;
    return is_valid && text.find('\0') == text.npos ? bytes : "";
}

std::optional<std::string> address_towards(const std::string& url) {
    const auto endpoint = net::Endpoint::parse(url);
    if (!endpoint) return std::nullopt;
    const Found there = look_up(endpoint->host, endpoint->port);
    if (!there) return std::nullopt;
    const int fd = ::socket(there->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return std::nullopt;
    // Nothing is sent.
    sockaddr_storage own{};
    socklen_t size = sizeof own;
    auto* address = reinterpret_cast<sockaddr*>(&own);
    const bool found = ::connect(fd, there->ai_addr, there->ai_addrlen) == 0 &&
                       ::getsockname(fd, address, &size) == 0;
    ::close(fd);
    if (!found) return std::nullopt;
    return text_of(address, size);
}

std::string listen_address(const std::string& host) {
    if (!ip_bytes(host).empty()) return host;
    const Found there = look_up(host, 0);
    return there && there->ai_family == AF_INET6 ? "::" : "0.0.0.0";
}

bool can_listen(const std::string& address, std::uint16_t port) {
    const Found there = look_up(address, port);
    if (!there) return false;
    const int fd = ::socket(there->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    const int on = 1;
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    const bool free = ::bind(fd, there->ai_addr, there->ai_addrlen) == 0 && ::listen(fd, 1) == 0;
    ::close(fd);
    return free;
}

bool is_everywhere(const std::string& host) {
    return host == "0.0.0.0" || host == "::";
}

bool may_be_own(const std::string& host) {
    if (ip_bytes(host).empty() || host.starts_with("127.") || is_everywhere(host)) return true;
    return std::ranges::any_of(addresses(), [&](const auto& a) { return ip_text(a.ip) == host; });
}

std::optional<std::string> own_address() {
    const std::string preferred = default_interface();
    std::optional<std::string> best;
    int best_rank = 0;
    for (const InterfaceAddress& a : addresses()) {
        const int rank = (a.ip.size() == 4 ? 2 : 0) + (preferred == a.interface ? 2 : 1);
        const bool is_link_local =
            a.ip.size() == 16 && a.ip[0] == '\xfe' && (a.ip[1] & 0xc0) == 0x80;
        if ((a.flags & IFF_LOOPBACK) != 0 || is_link_local || rank <= best_rank) continue;
        best_rank = rank;
        best = ip_text(a.ip);
    }
    return best;
}

}  // namespace tools
