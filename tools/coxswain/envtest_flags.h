#pragma once
// The command lines of envtest's two programs (tools/coxswain/envtest_programs.h), by the names
// that kube-apiserver and etcd have for their flags, made into what coxswain is told.

#include "base/result.h"
#include "tools/coxswain/config.h"

namespace tools {

// What says nothing on its own in a Config.
struct KubeApiserverFlags {
    std::string cert_dir = "apiserver.local.config/certificates";
    std::string bind_address = "127.0.0.1";
    int secure_port = 6443;
    // More than none: with controllers, a scheduler and so many hollow nodes.
    int hollow_nodes = 0;
};
void add_kube_apiserver_flags(CLI::App& app, Config& config, KubeApiserverFlags& flags);
// Makes a certificate in the directory where there is none, as kube-apiserver does. InvalidArgument
// names the flag.
base::Status complete(Config* config, const KubeApiserverFlags& flags);

struct EtcdFlags {
    std::vector<std::string> listen_peer = {"http://127.0.0.1:2380"};
    std::vector<std::string> listen_client = {"http://127.0.0.1:2379"};
    std::vector<std::string> advertise_client;
    std::vector<std::string> advertise_peer;
};
void add_etcd_flags(CLI::App& app, Config& config, EtcdFlags& flags);
base::Status complete(Config* config, const EtcdFlags& flags);

}  // namespace tools
