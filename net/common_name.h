#pragma once
// For a server that is known by who it is, and not by where it is. Pure.

#include <string>
#include <string_view>

namespace net {

// No host name begins like this.
inline constexpr std::string_view kCommonNameMark = "CN=";

// A ClientTls::server_name that accepts only a server's certificate with this common name, whatever
// its alternative names are. The client then sends no SNI.
inline std::string by_common_name(std::string_view name) {
    return std::string(kCommonNameMark).append(name);
}

}  // namespace net
