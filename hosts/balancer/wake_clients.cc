#include "hosts/balancer/wake_clients.h"

#include <absl/cleanup/cleanup.h>
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <chrono>
#include <cstring>
#include <optional>
#include <thread>

#include "hosts/system/own_address.h"
#include "hosts/system/text.h"

namespace tools {

namespace {

constexpr int kRounds = 3;
// Clients answer such packets twice a second at the most.
constexpr std::chrono::milliseconds kPause{600};

// Without a port, as raw sockets want it. `ip` has 4 or 16 bytes.
sockaddr_storage raw_address(const std::string& ip) {
    sockaddr_storage out{};
    out.ss_family = ip.size() == 4 ? AF_INET : AF_INET6;
    const auto at =
        ip.size() == 4 ? offsetof(sockaddr_in, sin_addr) : offsetof(sockaddr_in6, sin6_addr);
    ip.copy(reinterpret_cast<char*>(&out) + at, ip.size());
    return out;
}

// RFC 1071, of an even number of bytes.
std::uint16_t checksum(std::string_view bytes) {
    std::uint32_t sum = 0;
    for (std::size_t i = 0; i + 1 < bytes.size(); i += 2)
        sum += static_cast<std::uint32_t>(static_cast<std::uint8_t>(bytes[i]) << 8 |
                                          static_cast<std::uint8_t>(bytes[i + 1]));
    while (sum >> 16 != 0)
        sum = (sum & 0xffff) + (sum >> 16);
    return static_cast<std::uint16_t>(~sum);
}

base::Result<std::string> ask_haproxy(const std::string& path, std::string_view command) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.size() >= sizeof address.sun_path)
        return base::invalid_argument(path + ": the socket path is too long");
    std::memcpy(address.sun_path, path.c_str(), path.size());
    const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const absl::Cleanup close = [fd] { ::close(fd); };
    if (::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
        return base::errno_error(errno, "HAProxy's socket " + path);
    if (::send(fd, command.data(), command.size(), MSG_NOSIGNAL) < 0)
        return base::errno_error(errno, path);
    std::string out;
    std::array<char, 1 << 16> buffer;
    for (;;) {
        const auto n = ::recv(fd, buffer.data(), buffer.size(), 0);
        if (n < 0) return base::errno_error(errno, path);
        if (n == 0) return out;
        out.append(buffer.data(), static_cast<std::size_t>(n));
    }
}

// "10.0.0.9-6443-10.0.0.1-40000": hosts/balancer/haproxy.cc.
std::optional<ClientConnection> parse_key(std::string_view key) {
    std::array<std::string_view, 4> part;
    for (auto& p : part) {
        const auto dash = key.find('-');
        p = key.substr(0, dash);
        key = dash == key.npos ? std::string_view() : key.substr(dash + 1);
    }
    const auto end = [](std::string_view host, std::string_view port) {
        net::Endpoint out{std::string(host), 0};
        std::from_chars(port.data(), port.data() + port.size(), out.port);
        return out;
    };
    ClientConnection out{end(part[0], part[1]), end(part[2], part[3])};
    if (out.address.port == 0 || out.client.port == 0) return std::nullopt;
    return out;
}

base::Status send_from(const ClientConnection& connection) {
    const std::string segment = waking_segment(connection);
    if (segment.empty()) return {};
    const sockaddr_storage from = raw_address(ip_bytes(connection.address.host));
    const sockaddr_storage to = raw_address(ip_bytes(connection.client.host));
    const int fd = ::socket(from.ss_family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_TCP);
    const absl::Cleanup close = [fd] { ::close(fd); };
    if (fd < 0) return base::errno_error(errno, "open a raw socket");
    if (::bind(fd, reinterpret_cast<const sockaddr*>(&from), sizeof from) != 0)
        return base::errno_error(errno, connection.address.host);
    // One that cannot be reached at the moment is no reason to leave out the others.
    (void)::sendto(fd, segment.data(), segment.size(), 0, reinterpret_cast<const sockaddr*>(&to),
                   sizeof to);
    return {};
}

}  // namespace

std::vector<ClientConnection> others_connections(std::string_view table) {
    std::vector<ClientConnection> out;
    for (const std::string_view line : lines_of(table)) {
        constexpr std::string_view kKey = "key=";
        const auto key = line.find(kKey);
        if (key == line.npos || line.find(" use=0 ") == line.npos) continue;
        const std::string_view rest = line.substr(key + kKey.size());
        if (auto connection = parse_key(rest.substr(0, rest.find(' '))))
            out.push_back(std::move(*connection));
    }
    return out;
}

std::string waking_segment(const ClientConnection& connection) {
    const std::string from = ip_bytes(connection.address.host);
    const std::string to = ip_bytes(connection.client.host);
    if (from.empty() || from.size() != to.size()) return {};
    tcphdr header{};
    header.source = htons(connection.address.port);
    header.dest = htons(connection.client.port);
    header.doff = sizeof header / 4;
    header.ack = 1;
    std::string out(reinterpret_cast<const char*>(&header), sizeof header);
    const std::string length_and_protocol{0, static_cast<char>(sizeof header), 0, IPPROTO_TCP};
    header.check = htons(checksum(from + to + length_and_protocol + out));
    std::memcpy(out.data(), &header, sizeof header);
    return out;
}

base::Result<std::size_t> wake_clients(const std::string& socket) {
    TRY(const std::string table, ask_haproxy(socket, "show table balancers/clients\n"));
    const auto connections = others_connections(table);
    for (int round = 0; round < kRounds; ++round) {
        if (round > 0) std::this_thread::sleep_for(kPause);
        for (const auto& connection : connections)
            TRY_VOID(send_from(connection));
    }
    return connections.size();
}

}  // namespace tools
