#include "net/tls_files.h"

namespace net {

net::ServerTls TlsFiles::server(net::ClientAuth auth, const std::string& others) const {
    net::ServerTls out;
    out.certificate = net::PemSource::from_file(certificate);
    out.key = net::PemSource::from_file(key);
    out.client_ca = {net::PemSource::from_file(ca)};
    if (!others.empty()) out.client_ca.push_back(net::PemSource::from_file(others));
    out.client_auth = auth;
    out.revoked = net::PemSource::from_file(revoked);
    out.limits = limits;
    return out;
}

net::ClientTls TlsFiles::client() const {
    net::ClientTls out;
    out.ca = net::PemSource::from_file(ca);
    const bool own = client_certificate.empty();
    out.certificate = net::PemSource::from_file(own ? certificate : client_certificate);
    out.key = net::PemSource::from_file(own ? key : client_key);
    out.limits = limits;
    return out;
}

}  // namespace net
