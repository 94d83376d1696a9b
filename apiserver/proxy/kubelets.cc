#include "apiserver/proxy/kubelets.h"

#include <fmt/format.h>

#include <boost/algorithm/string/join.hpp>

#include "api/status.h"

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

base::Result<net::Endpoint> find_kubelet(CacheSet& caches, const std::string& node,
                                         const KubeletOptions& options) {
    const auto& nodes = api::resource_of<Node>();
    TRY_VOID(caches.of(nodes).check_decodable(nodes.storage_key("", node)));
    const auto found = caches.of(nodes).find(nodes.storage_key("", node));
    if (found == nullptr) return api::not_found("nodes", node);
    return kubelet_of(*api::as<Node>(found->object()), options);
}

net::ClientTls kubelet_tls(const KubeletOptions& options, bool skip_verify) {
    net::ClientTls out;
    out.certificate = options.certificate;
    out.key = options.key;
    out.ca = options.authority;
    out.skip_verify = skip_verify || options.authority.empty();
    return out;
}

}  // namespace apiserver
