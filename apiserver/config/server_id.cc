#include "apiserver/config/server_id.h"

#include <boost/asio/ip/host_name.hpp>

#include "base/sha256.h"

namespace apiserver {

// 128 bits of a hash, in base 32.
std::string api_server_id() {
    const std::string host = boost::asio::ip::host_name();
    const auto sized = [](const std::string& text) {
        return std::string{0, static_cast<char>(text.size())} + text;
    };
    const std::string hash =
        base::sha256(sized(host) + sized("kube-apiserver")).substr(0, 16) + '\0';
    const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(hash[i]); };
    std::string out = "apiserver-";
    for (std::size_t bit = 0; bit < 128; bit += 5) {
        const int window = byte(bit / 8) << 8 | byte((bit / 8) + 1);
        out += "abcdefghijklmnopqrstuvwxyz234567"[window >> (11 - (bit % 8)) & 31];
    }
    return out;
}

}  // namespace apiserver
