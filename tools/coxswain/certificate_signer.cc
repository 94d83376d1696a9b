#include "base/conditions.h"
#include "base/file.h"
#include "hosts/keys/host_files.h"
#include "hosts/keys/keyring.h"
#include "net/pki.h"
#include "hosts/keys/quorum_time.h"
#include "tools/coxswain/control_role.h"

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

base::Result<std::string> sign_with(const SignerFiles& files,
                                    const controllers::CertificateOrder& order) {
    if (files.certificate.empty()) return std::string();
    net::KeyPair ca;
    TRY(ca.certificate, base::read_file(files.certificate));
    TRY(ca.key, base::read_file(files.key));
    return net::sign_request(ca, spec_of(order), order.request);
}

base::Result<std::string> sign_with_keyring(const hosts::HostFiles& files,
                                            const controllers::CertificateOrder& order) {
    TRY(const hosts::Keyring keyring, files.open_keyring());
    if (!keyring.external_cas.empty()) return std::string();  // that CA's own signer does
    const base::Status clock = hosts::QuorumTime::measure(files).check_not_outvoted();
    base::report_attempt(base::ConditionType::kClock, "the CSR signer", clock);
    TRY_VOID(clock);
    return hosts::issue_for(keyring.users, spec_of(order), order.request);
}

}  // namespace

// Both are read each time: authorities are replaced while the process runs.
controllers::SignCertificate certificate_signer(const Config& config) {
    const ControllersConfig& c = config.controllers;
    if (!c.signing_certificate.empty())
        return std::bind_front(sign_with, SignerFiles{c.signing_certificate, c.signing_key});
    if (std::ranges::any_of(c.signers, [](const auto& one) { return !one.second.key.empty(); }))
        return [signers = c.signers](const controllers::CertificateOrder& order) {
            return sign_with(signers.at(order.signer), order);
        };
    if (config.host_dir.empty()) return nullptr;
    hosts::HostFiles files(config.host_dir);
    files.set_stores(config.store_endpoints);
    return std::bind_front(sign_with_keyring, std::move(files));
}

}  // namespace tools
