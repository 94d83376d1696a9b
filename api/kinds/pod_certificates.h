#pragma once
// PodCertificateRequests: a kubelet asks for a pod's certificate, and a signer answers once. Pure.

#include "api/kinds/built_in.h"

namespace kinds {

BuiltIn pod_certificate_rules();

}  // namespace kinds
