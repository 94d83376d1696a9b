#pragma once
// Where a node's kubelet is reached, and how. API loop.

#include <string>
#include <vector>

#include "api/proto/core_v1_node.pb.h"
#include "apiserver/cache/object_cache.h"
#include "net/client.h"

namespace apiserver {

struct KubeletOptions {
    // Who this server is to kubelets; they want to see it.
    net::PemSource certificate;
    net::PemSource key;
    // Who signed the kubelets' own certificates; empty: only the workers' are checked.
    net::PemSource authority;
    // The CA of the serving certificates of coxctl's workers; empty: the cluster has none.
    net::PemSource worker_authority;
    // Types of a node's addresses, the best first.
    std::vector<std::string> address_types = {"InternalIP", "ExternalIP", "Hostname", "InternalDNS",
                                              "ExternalDNS"};
};

struct Kubelet {
    net::Endpoint endpoint;
    net::ClientTls tls;
};

// NotFound for a node that is not there, Internal for one without an address.
base::Result<Kubelet> find_kubelet(CacheSet& caches, const std::string& node,
                                   const KubeletOptions& options, bool skip_verify = false);
// Of a node that is known.
base::Result<net::Endpoint> kubelet_of(const api::core::Node& node, const KubeletOptions& options);
// A worker's kubelet must present its own node's certificate, whatever `skip_verify` says, unless
// `authority` is another CA. A node cannot remove the label that makes it a worker.
net::ClientTls kubelet_tls(const api::core::Node& node, const KubeletOptions& options,
                           bool skip_verify = false);

}  // namespace apiserver
