#pragma once
// How pods learn to trust the API server where they mount trust bundles, and what is left of their
// requests for certificates.

#include <memory>

#include "api/client/controller.h"
#include "controllers/auth/authority.h"

namespace controllers {

// Keeps one ClusterTrustBundle of the signer kubernetes.io/kube-apiserver-serving, with
// `authority`, which outlives it.
std::unique_ptr<api::Controller> make_trust_bundle_publisher(base::Loop& loop,
                                                             std::shared_ptr<api::Client> client,
                                                             Authority& authority);
// Deletes PodCertificateRequests, which are answered within minutes or not at all.
std::unique_ptr<api::Controller> make_pod_certificate_cleaner(
    base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
    std::function<std::chrono::system_clock::time_point()> clock);

}  // namespace controllers
