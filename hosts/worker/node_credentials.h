#pragma once
// A worker's two certificates, in pki/ of kWorkerState. Blocking; main thread.

#include "hosts/worker/programs.h"

namespace tools {

// The API through the balancer, as this node.
ApiEndpoint node_api();

// A new key and its client certificate, as PEM, through a CertificateSigningRequest.
base::Result<std::string> request_node_certificate(const ApiEndpoint& api, const std::string& name,
                                                   base::Millis patience);

// Renews both halfway through their lifetime and after a CA rotation, and the serving certificate
// also for a new address.
base::Status renew_node_certificates(const WorkerView& view);

// Gives CoreDNS its own certificate in kDnsCredentials, which it renews with the node's. It has the
// node's until the control plane can issue one.
base::Status renew_dns_credentials(const WorkerView& view);

}  // namespace tools
