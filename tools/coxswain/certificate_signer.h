#pragma once
// Who signs certificates for the API's users, where a process has the authority's key.

#include "controllers/auth/certificates.h"
#include "tools/coxswain/config.h"

namespace tools {

// The authority of --cluster-signing-cert-file, or that of this host's masters; null: there is
// none.
controllers::SignCertificate certificate_signer(const Config& config);

}  // namespace tools
