#pragma once
// The ConfigMaps that repeat the endpoint, the settings and the CAs for other programs:
// kubeadm-config, kube-proxy, cluster-info and extension-apiserver-authentication.
// Blocking; any thread.

#include "hosts/node/host_api.h"

namespace tools {

// Updates those that exist. It replaces an endpoint that is not a name of the API server, or is one
// member's although the cluster has a shared one, once the new endpoint responds.
base::Status reconcile_derived_objects(const MasterHost& host);
// Replaces the host `from` in Keyring::names, or removes it if `to` is empty. Pure.
void move_api_name(const std::string& from, const std::string& to, std::vector<std::string>* names);

inline constexpr const char* kAuthenticationConfig =
    "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
inline constexpr const char* kFrontProxyCas = "requestheader-client-ca-file";
// Aggregated API servers trust the CAs in that ConfigMap, to which API servers only add.
base::Status withdraw_revoked_cas(const ApiEndpoint& api, const hosts::Keyring& keyring);

// Sets kubernetesVersion to the emulated one, and the subnets to those that config.yaml sets. Other
// fields stay. Does nothing without the ConfigMap. InvalidArgument if it is malformed.
base::Status update_kubeadm_config(const MasterHost& host);

// For the rollback of a migration: sets kubernetesVersion back to what kubeadm had written.
base::Status revert_kubeadm_config(const ApiEndpoint& api);

}  // namespace tools
