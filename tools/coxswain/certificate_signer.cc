#include "tools/coxswain/certificate_signer.h"

#include "base/file.h"
#include "hosts/host_files.h"
#include "hosts/keyring.h"
#include "net/pki.h"

namespace tools {

namespace {

net::CertificateSpec spec_of(const controllers::CertificateOrder& order) {
    net::CertificateSpec out;
    out.common_name = order.common_name;
    out.organizations = order.organizations;
    out.dns_names = order.dns_names;
    out.ip_addresses = order.ip_addresses;
    out.server = order.server;
    out.client = order.client;
    out.validity = order.validity;
    out.keep_request_details = true;
    return out;
}

}  // namespace

// Both are read each time: authorities are replaced while the process runs.
controllers::SignCertificate certificate_signer(const Config& config) {
    if (!config.controllers.signing_certificate.empty())
        return [certificate = config.controllers.signing_certificate,
                key = config.controllers.signing_key](
                   const controllers::CertificateOrder& order) -> base::Result<std::string> {
            net::KeyPair authority;
            TRY(authority.certificate, base::read_file(certificate));
            TRY(authority.key, base::read_file(key));
            return net::sign_request(authority, spec_of(order), order.request);
        };
    if (!config.host_dir.empty())
        return [files = hosts::HostFiles(config.host_dir)](
                   const controllers::CertificateOrder& order) -> base::Result<std::string> {
            TRY(const hosts::Keyring keyring, files.open_keyring());
            return hosts::issue_for(keyring.users, spec_of(order), order.request);
        };
    return nullptr;
}

}  // namespace tools
