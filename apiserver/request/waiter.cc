#include "apiserver/request/waiter.h"

#include <arpa/inet.h>

#include <array>

#include "api/status.h"
#include "apiserver/request/tenant.h"

namespace apiserver {
namespace {

std::size_t bytes_while_waiting(const net::Request& request) {
    constexpr std::size_t kFrameBytes = 16 << 10;
    // A token is copied, decoded and sent on.
    constexpr std::size_t kCopies = 3;
    std::size_t head = request.target.size();
    for (const auto& [name, value] : request.headers)
        head += name.size() + value.size();
    return kFrameBytes + kCopies * head;
}

// A host can use any address of its IPv6 network. Not so with a mapped IPv4 address.
std::string source_network(const std::string& remote_address) {
    constexpr std::size_t kNetworkBytes = 8;
    std::string host = remote_address.substr(0, remote_address.rfind(':'));
    if (!host.starts_with('[') || host.find('.') != std::string::npos) return host;
    std::array<char, sizeof(in6_addr)> address{};
    const std::string text = host.substr(1, host.find_first_of("%]") - 1);
    if (::inet_pton(AF_INET6, text.c_str(), address.data()) != 1) return host;
    return {address.data(), kNetworkBytes};
}

}  // namespace

Waiter Waiter::unauthenticated(const net::Request& request) {
    return {source_network(request.remote_address), bytes_while_waiting(request)};
}

Waiter Waiter::of_user(std::string_view user, const net::Request& request) {
    return {std::string(flow::tenant_of(user)), bytes_while_waiting(request)};
}

base::Error too_many_waiting() {
    return api::too_many_requests("too many requests are waiting to be authenticated", 1);
}

}  // namespace apiserver
