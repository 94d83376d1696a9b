#pragma once
// Tokens by which new nodes join (kubeadm's): secrets in kube-system. The ConfigMap cluster-info in
// kube-public, which anybody may read, is signed with each, so that who has one can trust it; those
// whose time is over are deleted. Where there are neither, nothing happens.

#include <map>
#include <memory>
#include <string>

#include "api/proto/core_v1_config.pb.h"
#include "api/client/controller.h"
#include "controllers/pod_util.h"

namespace controllers {

// What `info` should hold: its kubeconfig signed with each token that may sign and has not ended.
std::map<std::string, std::string> signed_info(const api::core::ConfigMap& info,
                                               const std::vector<api::Ptr<api::core::Secret>>& all,
                                               WallTime now);

// `client` watches, and signs if `signs`. `cleaner` deletes expired tokens, unless it is null.
std::unique_ptr<api::Controller> make_bootstrap_tokens(base::Loop& loop,
                                                       std::shared_ptr<api::Client> client,
                                                       std::shared_ptr<api::Client> cleaner,
                                                       bool signs);

}  // namespace controllers
