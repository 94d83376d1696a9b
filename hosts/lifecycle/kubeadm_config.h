#pragma once
// The ConfigMap kubeadm-config, from which kubeadm takes the version for workers and add-ons, and
// CNI plugins take the pod CIDR. In a kubeadm cluster, `kubeadm upgrade apply` maintains it.
// Blocking; any thread.

#include "hosts/lifecycle/host_api.h"

namespace tools {

// Sets kubernetesVersion to the emulated one, and the subnets to those that config.yaml sets. Other
// fields stay. Does nothing without the ConfigMap. InvalidArgument if it is malformed.
base::Status update_kubeadm_config(const MasterHost& host);

// For the rollback of a migration: sets kubernetesVersion back to what kubeadm had written.
base::Status revert_kubeadm_config(const ApiEndpoint& api);

}  // namespace tools
