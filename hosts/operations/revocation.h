#pragma once
// `coxctl revoke`. Each function changes the keyring, waits until the members have applied the
// change, and may be repeated after an interruption. It needs quorum, and changes nothing if a
// member runs a release without revocation. Progress goes to standard error. Blocking; main thread.

#include <string>
#include <vector>

#include "hosts/engine/rolling_change.h"

namespace tools {

// The client certificate of the file's current context.
base::Status revoke_kubeconfig(const MasterHost& host, const std::string& file,
                               const RollingOptions& options);
// Every client certificate that was issued to the user until now, which a quorum's clocks decide.
base::Status revoke_user(const MasterHost& host, const std::string& user,
                         const RollingOptions& options);
// The revoked users, certificates and CAs, as a table or as JSON. It needs a quorum.
base::Status print_revocations(const MasterHost& host, bool as_json);

// The next two need every remaining member, and restart them all. Unless `force` is set, they fail
// with FailedPrecondition if the cluster has worker nodes, whose certificates may stop working.
inline constexpr const char* kRevokeCasCommand = "coxctl revoke old-cas";
inline constexpr const char* kRevokeKeysCommand = "coxctl revoke keys";

// Stops trusting all CAs but the newest.
base::Status revoke_old_cas(const MasterHost& host, const RollingOptions& options);
// Removes the members in `lost`, and replaces every key that a control-plane node's disk holds.
base::Status revoke_keys(const MasterHost& host, const std::vector<std::string>& lost,
                         const RollingOptions& options);
// Completes that from its record, which is not empty. It replaces no key a second time.
base::Status resume_revoke_keys(const MasterHost& host, const std::vector<std::string>& record,
                                const RollingOptions& options);

}  // namespace tools
