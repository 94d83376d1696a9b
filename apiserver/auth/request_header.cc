#include "apiserver/auth/request_header.h"

#include <algorithm>
#include <boost/algorithm/string/predicate.hpp>

#include "base/ascii.h"
#include "base/file.h"
#include "base/pem.h"
#include "net/pki.h"
#include "net/tls_session.h"

namespace apiserver {
namespace {

bool lists_header(const std::vector<std::string>& names, std::string_view name) {
    return std::ranges::any_of(names, [&](const auto& one) { return boost::iequals(one, name); });
}

std::string first_header(const net::Headers& headers, const std::vector<std::string>& names) {
    for (const auto& name : names)
        if (const auto value = headers.get(name); !value.empty()) return std::string(value);
    return {};
}

}  // namespace

base::Status validate_front_proxy(const FrontProxyOptions& options,
                                  const std::vector<net::PemSource>& client_cas) {
    if (!options.client_certificate.empty()) {
        net::ClientTls tls;
        tls.certificate.file = options.client_certificate;
        tls.key.file = options.client_key;
        tls.skip_verify = true;  // nothing connects with it
        if (const auto loaded = net::TlsContext::for_client(tls, {}); !loaded)
            return loaded.error().with_context("--proxy-client-cert-file");
    }
    if (!options.uid_headers.empty() && !lists_header(options.uid_headers, "X-Remote-Uid"))
        return base::invalid_argument("--requestheader-uid-headers must include X-Remote-Uid");
    if (options.ca_file.empty() || !options.allowed_names.empty()) return {};
    const auto size = [](const std::string& pem) { return unexpired_certificates(pem, {}).size(); };
    TRY(const std::string proxies, base::read_file(options.ca_file));
    for (const auto& source : client_cas) {
        TRY(const std::string users, base::read_file(source.file));
        if (size(proxies + users) < size(proxies) + size(users))
            return base::invalid_argument(
                "--requestheader-client-ca-file shares a CA with " + source.file +
                ", so every user could act as any other: set --requestheader-allowed-names");
    }
    return {};
}

void add_extra_headers(const net::Headers& headers, std::string_view prefix, User* user) {
    for (const auto& [name, value] : headers) {
        if (!boost::istarts_with(name, prefix)) continue;
        const std::string escaped = name.substr(prefix.size());
        // A key with a broken escape is taken literally.
        const auto key = net::percent_decode(escaped);
        user->extra[key ? *key : escaped].push_back(value);
    }
}

std::optional<User> proxied_user(const FrontProxyOptions& options, const net::PeerIdentity& peer,
                                 const net::Headers& headers) {
    const auto& names = options.allowed_names;
    if (!peer.is_front_proxy ||
        (!names.empty() && std::ranges::count(names, peer.common_name) == 0))
        return std::nullopt;
    User user;
    user.name = first_header(headers, options.username_headers);
    if (user.name.empty()) return std::nullopt;
    user.uid = first_header(headers, options.uid_headers);
    for (const auto& name : options.group_headers)
        for (const auto group : headers.all(name))
            if (!group.empty()) user.groups.emplace_back(group);
    for (const auto& prefix : options.extra_prefixes)
        add_extra_headers(headers, prefix, &user);
    user.add_authenticated_group();
    return user;
}

bool is_identity_header(const FrontProxyOptions& options, std::string_view name) {
    return lists_header(options.username_headers, name) ||
           lists_header(options.uid_headers, name) || lists_header(options.group_headers, name) ||
           std::ranges::any_of(options.extra_prefixes,
                               [&](const auto& one) { return boost::istarts_with(name, one); });
}

std::string unexpired_certificates(std::string_view all,
                                   std::chrono::system_clock::time_point now) {
    std::string out;
    for (const base::PemBlock& block : base::pem_blocks(all)) {
        const std::string_view one = base::trim(block.text, " \t\r\n");
        const auto info = net::parse_certificate(one);
        if (block.type == "CERTIFICATE" && info && info->not_after >= now &&
            out.find(one) == out.npos)
            out.append(one).append("\n");
    }
    return out;
}

}  // namespace apiserver
