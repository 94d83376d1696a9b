#include "hosts/system/process_probes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <set>

#include "base/ascii.h"
#include "base/file.h"
#include "hosts/system/own_address.h"
#include "hosts/system/remove_tree.h"
#include "hosts/system/text.h"

namespace tools {

namespace {

// `local` is as in /proc/net/tcp: 32-bit words in the host's byte order, and the port.
bool covers_address(const std::string& local, const std::string& host) {
    const std::string ip = is_everywhere(host) ? "" : ip_bytes(host);
    std::string words;
    for (std::size_t at = 0; at < ip.size(); at += sizeof(std::uint32_t)) {
        std::uint32_t word = 0;
        std::memcpy(&word, ip.data() + at, sizeof word);
        words += fmt::format("{:08X}", word);
    }
    return local.find_first_not_of('0') == local.find(':') || local.find(words + ":") != local.npos;
}

struct ListeningSocket {
    bool is_tcp = false;
    long port = 0;
    std::string inode;
};

// Those that listen at `host`, as holders_of_port() defines it. See proc_net(5).
std::vector<ListeningSocket> listening_sockets(const std::string& host) {
    constexpr std::size_t kLocal = 1, kState = 3, kInode = 9;
    std::vector<ListeningSocket> out;
    for (const std::string name : {"tcp", "tcp6", "udp", "udp6"}) {
        const bool is_tcp = name.starts_with("tcp");
        std::ifstream table("/proc/net/" + name);
        std::string line;
        std::getline(table, line);  // the header
        while (std::getline(table, line)) {
            std::istringstream words(line);
            const std::vector<std::string> fields(std::istream_iterator<std::string>(words), {});
            if (fields.size() <= kInode) continue;
            // The kernel lists TCP's listeners first, and a host may have very many connections.
            if (is_tcp && fields[kState] != "0A") break;
            const std::string& local = fields[kLocal];
            if ((is_tcp || fields[kState] == "07") && covers_address(local, host))
                out.push_back({is_tcp, std::strtol(&local[local.find(':') + 1], nullptr, 16),
                               fields[kInode]});
        }
    }
    return out;
}

// The first word after `key` in a file of /proc, or "".
std::string word_after(const std::string& path, const std::string& key) {
    const std::string text = base::read_file(path).value_or("");
    const std::size_t at = text.find(key);
    std::string out;
    if (at != text.npos) std::istringstream(text.substr(at + key.size())) >> out;
    return out;
}

}  // namespace

std::string PortHolder::text() const {
    return fmt::format("{} (pid {})", printable_ascii(name), pid);
}

std::vector<PortHolder> holders_of_port(std::uint16_t port, const std::string& host) {
    std::set<std::string> sockets;  // as the links in /proc/PID/fd name them
    for (const ListeningSocket& one : listening_sockets(host))
        if (one.port == port) sockets.insert("socket:[" + one.inode + "]");
    std::vector<PortHolder> out;
    if (sockets.empty()) return out;
    const auto is_wanted = [&](const std::filesystem::path& descriptor) {
        std::error_code closed;
        return sockets.contains(read_symlink(descriptor, closed));
    };
    for (const std::filesystem::path& process : entries_of("/proc"))
        if (const auto pid = int(std::strtol(process.filename().c_str(), nullptr, 10));
            pid > 0 && std::ranges::any_of(entries_of(process / "fd"), is_wanted))
            out.push_back({pid, word_after(process / "status", "Name:")});
    return out;
}

std::string listening_ports(const std::string& address) {
    std::set<std::string> out;
    for (const ListeningSocket& one : listening_sockets(address))
        out.insert(fmt::format("{}/{}", one.is_tcp ? "TCP" : "UDP", one.port));
    return fmt::to_string(fmt::join(out, " "));
}

std::string with_port_holders(std::string error) {
    std::size_t at = base::to_lower(error).find("address already in use");
    long port = 0;
    while (port <= 0 && at != error.npos && at > 0 && (at = error.rfind(':', at - 1)) != error.npos)
        port = std::strtol(error.c_str() + at + 1, nullptr, 10);
    if (port <= 0 || port > UINT16_MAX) return error;
    const std::size_t begin = error.find_last_of(" \"", at) + 1;
    std::vector<std::string> names;
    for (const auto& holder : holders_of_port(std::uint16_t(port), error.substr(begin, at - begin)))
        names.push_back(holder.text());
    if (names.empty()) return error;
    return fmt::format("{}; port {} is used by {}", error, port, fmt::join(names, ", "));
}

std::string process_trouble(int pid) {
    constexpr long kSpareDescriptors = 3;
    const std::string directory = fmt::format("/proc/{}/", pid);
    if (word_after(directory + "status", "\nState:") == "T") return "is stopped by a signal";
    const long limit =
        std::strtol(word_after(directory + "limits", "Max open files").c_str(), nullptr, 10);
    const auto open = std::ssize(entries_of(directory + "fd"));
    if (limit == 0 || open + kSpareDescriptors < limit) return "";
    return fmt::format("has reached its limit of {} open files", limit);
}

}  // namespace tools
