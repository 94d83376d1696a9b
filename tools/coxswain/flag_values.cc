#include "tools/coxswain/flag_values.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <filesystem>

#include "net/http.h"
#include "net/tls_session.h"

namespace tools {

bool is_loopback(const std::string& host) {
    in_addr v4{};
    if (inet_pton(AF_INET, host.c_str(), &v4) == 1) return (ntohl(v4.s_addr) >> 24) == 127;
    return host == "::1" || host == "localhost";
}

base::Status check_address(const std::string& text, const char* flag_name, bool insecure) {
    auto parsed = net::Endpoint::parse(text);
    if (!parsed)
        return base::invalid_argument(fmt::format("{}: {}", flag_name, parsed.error().message));
    if (insecure && !is_loopback(parsed->host))
        return base::invalid_argument(
            fmt::format("--insecure: {} is {}, which is not a loopback address", flag_name, text));
    return {};
}

base::Status check_file(const std::string& path, const char* flag_name) {
    if (path.empty())
        return base::invalid_argument(
            fmt::format("{} is required, unless --insecure is used on loopback", flag_name));
    std::error_code ec;
    if (!std::filesystem::is_regular_file(path, ec))
        return base::invalid_argument(fmt::format("{}: no such file: {}", flag_name, path));
    return {};
}

base::Status check_file_if_said(const std::string& path, const char* flag_name) {
    return path.empty() ? base::Status() : check_file(path, flag_name);
}

base::Status check_ca_file(const std::string& path, const char* flag_name) {
    if (path.empty()) return {};
    TRY_VOID(check_file(path, flag_name));
    const auto loaded = net::TlsContext::for_client({.ca = net::PemSource::from_file(path)}, {});
    return loaded ? base::Status() : loaded.error().with_context(flag_name);
}

base::Status check_pair(const std::string& certificate, const std::string& key,
                        const std::string& name, const char* certificate_suffix,
                        const char* key_suffix) {
    if (certificate.empty() && key.empty()) return {};
    TRY_VOID(check_file(certificate, (name + certificate_suffix).c_str()));
    TRY_VOID(check_file(key, (name + key_suffix).c_str()));
    net::ServerTls tls;
    tls.certificate = net::PemSource::from_file(certificate);
    tls.key = net::PemSource::from_file(key);
    const auto loaded = net::TlsContext::for_server(std::move(tls));
    return loaded ? base::Status() : loaded.error().with_context(name + certificate_suffix);
}

}  // namespace tools
