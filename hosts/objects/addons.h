#pragma once
// `coxctl addons`: kube-proxy and CoreDNS, under the object names that kubeadm uses, and
// metrics-server. Both functions can be repeated after an interruption. Blocking; main thread.

#include <string>
#include <vector>

#include "hosts/node/master_host.h"

namespace tools {

struct AddonOptions {
    std::vector<std::string> names{"kube-proxy", "coredns"};
    std::string repository;  // install: has the images at upstream's paths; default: upstream's
    std::string image;       // of the only add-on in `names`, instead of this release's
    bool dry_run = false;
    base::Millis timeout{300'000};  // upgrade: for a rollout without progress
    std::string only_kind;          // install: of the objects to create; default: all
    bool is_quiet = false;
};

// The values for the manifests' @NAME@s. DNS is where the kubelets expect it.
base::Result<std::map<std::string, std::string>> addon_values(const MasterHost& host);

// Creates the objects that are missing, and changes none. It does not wait, because the pods need
// workers and a CNI plugin.
base::Status install_addons(const MasterHost& host, const AddonOptions& options);

// Changes only the image of each installed add-on, and waits for its rollout. If that stalls, it
// puts the previous image back. Only `options.image` can make it downgrade.
base::Status upgrade_addons(const MasterHost& host, const AddonOptions& options);

}  // namespace tools
