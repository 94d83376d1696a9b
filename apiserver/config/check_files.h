#pragma once
// Validates the API server's configuration files without starting it. Blocking. Writes nothing and
// connects to nothing.

#include "apiserver/admission/options.h"
#include "apiserver/audit/options.h"
#include "apiserver/auth/options.h"
#include "base/result.h"

namespace apiserver {

// Also reads the kubeconfigs and certificates that the files name. Errors name the flag.
base::Status check_config_files(const AuthenticationOptions& authentication,
                                const AuthorizationOptions& authorization,
                                const AdmissionOptions& admission, const audit::Options& audit,
                                const std::string& egress_file);

}  // namespace apiserver
