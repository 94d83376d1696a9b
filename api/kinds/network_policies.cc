// What is particular to network policies.

#include "api/proto/intstr.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/hosts.h"
#include "api/kinds/networking.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::networking::NetworkPolicy;
using api::networking::NetworkPolicyPeer;
using api::networking::NetworkPolicyPort;
template <class T>
using List = google::protobuf::RepeatedPtrField<T>;

void check_policy_port(const NetworkPolicyPort& port, const Place& at) {
    const Place end = at / "endPort";
    if (port.has_protocol()) (at / "protocol").is_one_of(port.protocol(), {"TCP", "UDP", "SCTP"});
    if (port.has_port()) check_port(port.port(), at / "port");
    if (!port.has_endport()) return;
    if (!port.has_port())
        return end.invalid_number(port.endport(),
                                  "may not be specified when `port` is not specified");
    if (port.port().type() != 0)
        return end.invalid_number(port.endport(),
                                  "may not be specified when `port` is non-numeric");
    if (port.endport() < port.port().intval())
        end.invalid_number(port.endport(), "must be greater than or equal to `port`");
    end.is_port(port.endport());
}

void check_block(const api::networking::IPBlock& block, const Place& at) {
    const bool is_right = (at / "cidr").needs(block.cidr(), bad_legacy_cidr);
    for (int i = 0; i < block.except_size(); ++i) {
        const Place one = (at / "except")[i];
        if (one.obeys(block.except(i), bad_legacy_cidr) && is_right &&
            !is_part_of(block.except(i), block.cidr()))
            one.invalid(block.except(i), "must be a strict subset of `cidr`");
    }
}

void check_peer(const NetworkPolicyPeer& peer, const Place& at) {
    const bool selects = peer.has_podselector() || peer.has_namespaceselector();
    if (peer.has_podselector()) check_selector(peer.podselector(), at / "podSelector");
    if (peer.has_namespaceselector())
        check_selector(peer.namespaceselector(), at / "namespaceSelector");
    if (peer.has_ipblock()) check_block(peer.ipblock(), at / "ipBlock");
    if (!selects && !peer.has_ipblock())
        at.required("must specify a peer");
    else if (selects && peer.has_ipblock())
        at.forbidden("may not specify both ipBlock and another peer");
}

void check_rule(const List<NetworkPolicyPort>& ports, const List<NetworkPolicyPeer>& peers,
                const char* peers_field, const Place& at) {
    for (int i = 0; i < ports.size(); ++i)
        check_policy_port(ports[i], (at / "ports")[i]);
    for (int i = 0; i < peers.size(); ++i)
        check_peer(peers[i], (at / peers_field)[i]);
}

void check_policy(const NetworkPolicy& policy, const Place& root) {
    const auto& spec = policy.spec();
    const Place at = root / "spec";
    const Place types = at / "policyTypes";
    check_selector(spec.podselector(), at / "podSelector");
    for (int i = 0; i < spec.ingress_size(); ++i)
        check_rule(spec.ingress(i).ports(), spec.ingress(i).from(), "from", (at / "ingress")[i]);
    for (int i = 0; i < spec.egress_size(); ++i)
        check_rule(spec.egress(i).ports(), spec.egress(i).to(), "to", (at / "egress")[i]);
    if (spec.policytypes_size() > 2) {
        std::string all;
        for (const auto& type : spec.policytypes())
            all += (all.empty() ? "\"" : ",\"") + type + '"';
        return types.invalid_json("[" + all + "]", "may not specify more than two policyTypes");
    }
    for (int i = 0; i < spec.policytypes_size(); ++i)
        types[i].is_one_of(spec.policytypes(i), {"Ingress", "Egress"});
}

void warn_of_block(const NetworkPolicyPeer& peer, const Place& at, Warnings* out) {
    const auto& block = peer.ipblock();
    if (!block.cidr().empty()) warn_of_cidr(block.cidr(), (at / "ipBlock" / "cidr").path(), out);
    for (int i = 0; i < block.except_size(); ++i)
        warn_of_cidr(block.except(i), (at / "ipBlock" / "except")[i].path(), out);
}

Warnings policy_warnings(const NetworkPolicy& policy, const NetworkPolicy* /*old*/) {
    Warnings out;
    const auto& spec = policy.spec();
    const Place at("spec", nullptr);
    for (int i = 0; i < spec.ingress_size(); ++i)
        for (int k = 0; k < spec.ingress(i).from_size(); ++k)
            warn_of_block(spec.ingress(i).from(k), ((at / "ingress")[i] / "from")[k], &out);
    for (int i = 0; i < spec.egress_size(); ++i)
        for (int k = 0; k < spec.egress(i).to_size(); ++k)
            warn_of_block(spec.egress(i).to(k), ((at / "egress")[i] / "to")[k], &out);
    return out;
}

Cells network_policy_cells(const api::networking::NetworkPolicy& object, const CellContext& c) {
    return {object.metadata().name(), selector_text(object.spec().podselector()),
            age_of(object, c)};
}

void complete_network_policy(api::networking::NetworkPolicy* policy) {
    auto* spec = policy->mutable_spec();
    if (!spec->policytypes().empty()) return;
    spec->add_policytypes("Ingress");
    if (!spec->egress().empty()) spec->add_policytypes("Egress");
}

}  // namespace

BuiltIn network_policy_rules() {
    return {.facts = {.generation = true},
            .check = typed<check_policy>,
            .warnings = typed<policy_warnings>,
            .defaults = {.constants = {{"networking.v1.NetworkPolicyPort", "protocol", "TCP"}},
                         .completions = {{"networking.v1.NetworkPolicy",
                                          typed<complete_network_policy>}}},
            .cells = typed<network_policy_cells>};
}

}  // namespace kinds
