#pragma once
// `coxctl secrets`, on the control-plane node whose directory is given. Blocking; main thread.

#include <string>

#include "hosts/lifecycle/secret_rotation.h"

namespace tools {

// Prints its progress to standard error.
base::Status run_secrets_change(const std::string& directory, SecretsChange change);
base::Status print_secrets_status(const std::string& directory, bool json);
// Prints the cluster's keys as an EncryptionConfiguration.
base::Status print_secrets_configuration(const std::string& directory);

}  // namespace tools
