#include "apiserver/proxy/kubelets.h"

#include <fmt/format.h>

#include <boost/algorithm/string/join.hpp>

#include "api/status.h"
#include "api/worker_names.h"
#include "net/common_name.h"

namespace apiserver {

using api::core::Node;

base::Result<net::Endpoint> kubelet_of(const Node& node, const KubeletOptions& options) {
    constexpr std::uint16_t kDefaultPort = 10250;
    const int port = node.status().daemonendpoints().kubeletendpoint().port();
    std::vector<std::string> known;
    for (const auto& address : node.status().addresses())
        known.push_back(address.type() + "=" + address.address());
    for (const auto& type : options.address_types)
        for (const auto& address : node.status().addresses())
            if (address.type() == type && !address.address().empty())
                return net::Endpoint{address.address(),
                                     port == 0 ? kDefaultPort : static_cast<std::uint16_t>(port)};
    return api::internal(fmt::format("no preferred addresses found; known addresses: [{}]",
                                     boost::join(known, " ")));
}

base::Result<Kubelet> find_kubelet(CacheSet& caches, const std::string& node,
                                   const KubeletOptions& options, bool skip_verify) {
    const auto& nodes = api::resource_of<Node>();
    TRY_VOID(caches.of(nodes).check_decodable(nodes.storage_key("", node)));
    const auto found = caches.of(nodes).find(nodes.storage_key("", node));
    if (found == nullptr) return api::not_found("nodes", node);
    const auto object = api::as<Node>(found->object());
    TRY(net::Endpoint endpoint, kubelet_of(*object, options));
    return Kubelet{std::move(endpoint), kubelet_tls(*object, options, skip_verify)};
}

net::ClientTls kubelet_tls(const Node& node, const KubeletOptions& options, bool skip_verify) {
    net::ClientTls out;
    out.certificate = options.certificate;
    out.key = options.key;
    out.ca = options.authority;
    const bool is_ours = !options.worker_authority.empty() &&
                         node.metadata().labels().contains(api::kWorkerLabel) &&
                         (out.ca.empty() || out.ca.file == options.worker_authority.file);
    if (is_ours) {
        out.ca = options.worker_authority;
        // The certificate lacks the address of a worker that reaches the API through NAT.
        out.server_name = net::by_common_name("system:node:" + node.metadata().name());
    } else {
        out.skip_verify = skip_verify || out.ca.empty();
    }
    return out;
}

}  // namespace apiserver
