#include "hosts/balancer/wake_clients.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <chrono>
#include <cstring>
#include <memory>
#include <optional>
#include <thread>

namespace tools {

namespace {

constexpr int kRounds = 3;
// Clients answer such packets twice a second at the most.
constexpr std::chrono::milliseconds kPause{600};

class Socket {
  public:
    explicit Socket(int fd) : fd_(fd) {}
    Socket(const Socket&) = delete;
    Socket& operator=(const Socket&) = delete;
    ~Socket() {
        if (fd_ >= 0) ::close(fd_);
    }
    int fd() const { return fd_; }

  private:
    int fd_;
};

struct Address {
    sockaddr_storage storage{};
    socklen_t size = 0;
    std::string bytes;  // of the address alone, in the network's order
    const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
    int family() const { return storage.ss_family; }
};

// Without a port, as raw sockets want it.
std::optional<Address> parse_address(const std::string& host) {
    Address out;
    auto& v4 = reinterpret_cast<sockaddr_in&>(out.storage);
    auto& v6 = reinterpret_cast<sockaddr_in6&>(out.storage);
    if (::inet_pton(AF_INET, host.c_str(), &v4.sin_addr) == 1) {
        v4.sin_family = AF_INET;
        out.size = sizeof v4;
        out.bytes.assign(reinterpret_cast<const char*>(&v4.sin_addr), sizeof v4.sin_addr);
        return out;
    }
    if (::inet_pton(AF_INET6, host.c_str(), &v6.sin6_addr) == 1) {
        v6.sin6_family = AF_INET6;
        out.size = sizeof v6;
        out.bytes.assign(reinterpret_cast<const char*>(&v6.sin6_addr), sizeof v6.sin6_addr);
        return out;
    }
    return std::nullopt;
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
    const Socket s(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (::connect(s.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
        return base::errno_error(errno, "HAProxy's socket " + path);
    if (::send(s.fd(), command.data(), command.size(), MSG_NOSIGNAL) < 0)
        return base::errno_error(errno, path);
    std::string out;
    std::array<char, 1 << 16> buffer;
    for (;;) {
        const auto n = ::recv(s.fd(), buffer.data(), buffer.size(), 0);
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
    const auto from = parse_address(connection.address.host);
    const auto to = parse_address(connection.client.host);
    const std::string segment = waking_segment(connection);
    if (segment.empty()) return {};
    const Socket s(::socket(from->family(), SOCK_RAW | SOCK_CLOEXEC, IPPROTO_TCP));
    if (s.fd() < 0) return base::errno_error(errno, "open a raw socket");
    if (::bind(s.fd(), from->get(), from->size) != 0)
        return base::errno_error(errno, connection.address.host);
    // One that cannot be reached at the moment is no reason to leave out the others.
    (void)::sendto(s.fd(), segment.data(), segment.size(), 0, to->get(), to->size);
    return {};
}

}  // namespace

std::vector<ClientConnection> others_connections(std::string_view table) {
    std::vector<ClientConnection> out;
    while (!table.empty()) {
        const auto newline = table.find('\n');
        const std::string_view line = table.substr(0, newline);
        table = newline == table.npos ? std::string_view() : table.substr(newline + 1);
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
    const auto from = parse_address(connection.address.host);
    const auto to = parse_address(connection.client.host);
    if (!from || !to || from->family() != to->family()) return {};
    tcphdr header{};
    header.source = htons(connection.address.port);
    header.dest = htons(connection.client.port);
    header.doff = sizeof header / 4;
    header.ack = 1;
    std::string out(reinterpret_cast<const char*>(&header), sizeof header);
    const std::string length_and_protocol{0, static_cast<char>(sizeof header), 0, IPPROTO_TCP};
    header.check = htons(checksum(from->bytes + to->bytes + length_and_protocol + out));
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
