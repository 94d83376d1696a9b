#pragma once
// The controller of CertificateSigningRequests: approves those of nodes that may ask for them,
// signs what was approved for one of Kubernetes' own signers, and clears away what was answered.

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "api/client/controller.h"
#include "controllers/settings.h"

namespace controllers {

// What is to be signed: the key of the request with this subject.
struct CertificateOrder {
    std::string request;  // PEM
    std::string common_name;
    std::vector<std::string> organizations;
    std::vector<std::string> dns_names;
    std::vector<std::string> ip_addresses;
    bool server = false;
    bool client = false;
    std::chrono::seconds validity{0};
    std::string signer;  // spec.signerName
};
// The certificate, PEM. Empty if there is no CA for the signer.
using SignCertificate = std::function<base::Result<std::string>(const CertificateOrder&)>;

struct CertificateOptions {
    bool approves = true;
    bool cleans = true;
    base::Millis max_validity = kDefaultSigningDuration;
};

// `sign`: null: there is no authority here, and what was approved waits.
std::unique_ptr<api::Controller> make_certificates(base::Loop& loop,
                                                   std::shared_ptr<api::Client> client,
                                                   api::Informers& informers, SignCertificate sign,
                                                   CertificateOptions options = {});

}  // namespace controllers
