#include "hosts/doctor/link_facts.h"

namespace tools {

Links links_between(const Facts& facts, const MemberFacts& from) {
    // With a VIP, each control-plane node is a load balancer too.
    const bool balances = !facts.vip.empty() && from.node.serves_api();
    Links out{{balances ? facts.vip : ""}};
    for (const MemberFacts& to : facts.members) {
        if (&to == &from) continue;
        out.addresses.insert(out.addresses.end(), {to.peer, to.client, to.api});
        out.full_size.insert(out.full_size.end(), {to.peer, to.client});
        if (balances) out.addresses.insert(out.addresses.end(), {to.proxy, to.balancer});
    }
    return out;
}

Links links_to(const Kubelets& kubelets) {
    constexpr std::size_t kMaxWorkers = 60;
    Links out;
    for (const auto* names : {&kubelets.not_ready, &kubelets.ready})
        for (const std::string& name : *names) {
            const auto found = kubelets.ports.find(name);
            if (found == kubelets.ports.end() || out.full_size.size() == kMaxWorkers) continue;
            out.addresses.insert(out.addresses.end(),
                                 {found->second.kubelet, found->second.control});
            out.full_size.push_back(found->second.kubelet);
        }
    return out;
}

base::Result<TextByName> probe_from(const MasterHost& host, const ClusterNode& from, Links links,
                                    base::Millis timeout) {
    std::erase(links.addresses, "");
    return ask_node<TextByName>(host, from, "links",
                                json::object{{"addresses", json::value_from(links.addresses)},
                                             {"fullSize", json::value_from(links.full_size)},
                                             {"timeout", timeout.count() / 2}},
                                timeout);
}

}  // namespace tools
