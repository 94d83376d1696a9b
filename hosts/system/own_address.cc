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
#include <vector>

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

struct Address {
    std::string text;
    std::string interface;
    bool is_v4 = false;
    bool is_local = false;  // of no use to other hosts
};

// Of all interfaces that are up.
std::vector<Address> addresses() {
    std::vector<Address> out;
    ifaddrs* list = nullptr;
    if (::getifaddrs(&list) != 0) return out;
    const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owner(list, ::freeifaddrs);
    for (const ifaddrs* i = list; i != nullptr; i = i->ifa_next) {
        if (i->ifa_addr == nullptr || (i->ifa_flags & IFF_UP) == 0) continue;
        const int family = i->ifa_addr->sa_family;
        Address a;
        a.interface = i->ifa_name;
        a.is_v4 = family == AF_INET;
        a.is_local = (i->ifa_flags & IFF_LOOPBACK) != 0;
        const void* bytes = nullptr;
        if (family == AF_INET) bytes = &reinterpret_cast<sockaddr_in*>(i->ifa_addr)->sin_addr;
        if (family == AF_INET6) {
            const auto& v6 = reinterpret_cast<sockaddr_in6*>(i->ifa_addr)->sin6_addr;
            a.is_local = a.is_local || IN6_IS_ADDR_LINKLOCAL(&v6);
            bytes = &v6;
        }
        char text[INET6_ADDRSTRLEN];
        if (bytes == nullptr || inet_ntop(family, bytes, text, sizeof text) == nullptr) continue;
        a.text = text;
        out.push_back(std::move(a));
    }
    return out;
}

bool is_ip(const std::string& host) {
    unsigned char scratch[16];
    return inet_pton(AF_INET, host.c_str(), scratch) == 1 ||
           inet_pton(AF_INET6, host.c_str(), scratch) == 1;
}

// Of a host and port; null when the name is not known.
using Found = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;
Found look_up(const std::string& host, std::uint16_t port) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_DGRAM;
    addrinfo* list = nullptr;
    if (::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &list) != 0)
        list = nullptr;
    return {list, [](addrinfo* a) {
                if (a != nullptr) ::freeaddrinfo(a);
            }};
}

std::string text_of(const sockaddr* address, socklen_t size) {
    char text[NI_MAXHOST] = {};
    ::getnameinfo(address, size, text, sizeof text, nullptr, 0, NI_NUMERICHOST);
    return text;
}

}  // namespace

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
    if (is_ip(host)) return host;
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
    if (!is_ip(host) || host.starts_with("127.") || is_everywhere(host)) return true;
    const auto all = addresses();
    return std::ranges::any_of(all, [&](const Address& a) { return a.text == host; });
}

std::optional<std::string> own_address() {
    const std::string preferred = default_interface();
    std::optional<std::string> best;
    int best_rank = 0;
    for (const Address& a : addresses()) {
        const int rank = (a.is_v4 ? 2 : 0) + (preferred == a.interface ? 2 : 1);
        if (a.is_local || rank <= best_rank) continue;
        best_rank = rank;
        best = a.text;
    }
    return best;
}

}  // namespace tools
