#include "hosts/keys/serving_certificate.h"

#include <algorithm>

#include "hosts/keys/api_names.h"
#include "hosts/keys/host_files.h"

namespace hosts {

namespace {

constexpr std::string_view kNodeUserPrefix = "system:node:";

// It ends with the client's own certificate.
base::Result<net::CertificateSpec> spec_like(const net::PeerIdentity& client,
                                             Clock::time_point now) {
    net::CertificateSpec out{
        .common_name = client.common_name,
        .organizations = {"system:nodes"},
        .validity = std::chrono::seconds(client.not_after - Clock::to_time_t(now))};
    if (!client.verified || out.validity.count() <= 0 ||
        !client.common_name.starts_with(kNodeUserPrefix) ||
        client.organizations != out.organizations)
        return base::Error(base::Code::kPermissionDenied,
                           "a node's client certificate is required");
    return out;
}

}  // namespace

base::Result<net::CertificateSpec> dns_client_spec(const net::PeerIdentity& client,
                                                   Clock::time_point now) {
    TRY(net::CertificateSpec out, spec_like(client, now));
    out.common_name.replace(0, kNodeUserPrefix.size(), "system:dns:");
    out.organizations = {"coxswain:dns"};
    out.client = true;
    return out;
}

base::Result<net::CertificateSpec> serving_spec(const Keyring& keyring, const ServingClaim& claim,
                                                Clock::time_point now) {
    const net::PeerIdentity& client = claim.client;
    TRY(net::CertificateSpec out, spec_like(client, now));
    out.server = true;

    const net::CertificateSpec reserved = master_spec(keyring, {}, {});
    TRY(const auto source, net::Endpoint::parse(claim.source));
    const std::string address = canonical_ip(claim.address);
    if ((source.host == address || source.host == "::ffff:" + address) &&
        !address.starts_with("127.") && std::ranges::count(reserved.ip_addresses, address) == 0)
        out.ip_addresses = {address};
    return out;
}

}  // namespace hosts
