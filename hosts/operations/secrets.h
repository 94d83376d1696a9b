#pragma once
// `coxctl secrets`, on the control-plane node that is given. Blocking; main thread.

#include <string>

#include "hosts/engine/rolling_change.h"
#include "hosts/keys/secret_rotation.h"
#include "kvstore/admin/store_call.h"

namespace tools {

inline constexpr const char* kSecretsCommand = "coxctl secrets";
// `verb` is enable, rotate or disable. Prints its progress to standard error.
base::Status run_secrets_command(const MasterHost& host, const std::string& verb,
                                 const RollingOptions& options);
// The same within another operation.
base::Status run_secrets_change(const MasterHost& host, SecretsChange change);
base::Status print_secrets_status(const std::string& directory, bool json);
// The same for a datastore without a keyring, as that of a local cluster is.
base::Status print_secrets_status(const Target& store, bool json);
// Prints the cluster's keys as an EncryptionConfiguration.
base::Status print_secrets_configuration(const MasterHost& host);

}  // namespace tools
