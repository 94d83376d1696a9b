#pragma once
// `coxctl upgrade --kubernetes`. The Kubernetes version is a setting of the cluster specification,
// which only this command changes. Blocking; main thread.

#include "hosts/operations/upgrade.h"

namespace tools {

// Raises the version by one minor release, to `options.kubernetes`. It checks the kubelets and the
// stored objects, saves a snapshot, and rolls the setting out as roll_out() does. A repeated call
// continues an interrupted one.
base::Status upgrade_kubernetes(const MasterHost& host, const UpgradeOptions& options);
// Adds the kubelets and the stored objects that `target` does not support.
base::Status add_upgrade_hazards(const MasterHost& host, api::Release target, base::Millis timeout,
                                 std::vector<std::string>* hazards);

}  // namespace tools
