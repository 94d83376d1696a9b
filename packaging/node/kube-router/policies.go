// Rewrites each policy into an equivalent of simple ones, which kube-router programs as the API defines them.

package main

import (
	"net/netip"
	"slices"

	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	netutils "k8s.io/utils/net"
)

type (
	peers = []networking.NetworkPolicyPeer
	ports = []networking.NetworkPolicyPort
)

// rule is an ingress or an egress rule. Empty lists allow everything.
type rule struct {
	peers peers
	ports ports
}

// block is an ipBlock whose exceptions do not overlap, which nftables requires of a set.
type block struct {
	cidr   netip.Prefix
	except []netip.Prefix
}

// The API accepts leading zeros and host bits. What it does not accept gives an invalid prefix.
func parsePrefix(text string) netip.Prefix {
	_, network, _ := netutils.ParseCIDRSloppy(text)
	prefix, _ := netip.ParsePrefix(network.String())
	return prefix
}

func parseBlock(written *networking.IPBlock) block {
	out := block{cidr: parsePrefix(written.CIDR)}
	var all []netip.Prefix
	for _, text := range written.Except {
		all = append(all, parsePrefix(text))
	}
	// A prefix comes directly before those that it contains.
	slices.SortFunc(all, netip.Prefix.Compare)
	for _, prefix := range all {
		if len(out.except) == 0 || !out.except[len(out.except)-1].Overlaps(prefix) {
			out.except = append(out.except, prefix)
		}
	}
	return out
}

func (b block) contains(ip netip.Addr) bool {
	return b.cidr.Contains(ip) && !slices.ContainsFunc(b.except, func(p netip.Prefix) bool { return p.Contains(ip) })
}

func (b block) peer() networking.NetworkPolicyPeer {
	out := &networking.IPBlock{CIDR: b.cidr.String()}
	for _, prefix := range b.except {
		out.Except = append(out.Except, prefix.String())
	}
	return networking.NetworkPolicyPeer{IPBlock: out}
}

func isNamed(port networking.NetworkPolicyPort) bool {
	return port.Port != nil && port.Port.Type == intstr.String
}

func numberedPort(protocol core.Protocol, number int32) networking.NetworkPolicyPort {
	return networking.NetworkPolicyPort{Protocol: &protocol, Port: new(intstr.FromInt32(number))}
}

// The controller ignores the named ports of an egress rule for an ipBlock, so this resolves them.
func namedPortRules(destinations block, wanted ports, pods []*core.Pod) (out []rule) {
	for _, port := range wanted {
		if !isNamed(port) {
			continue
		}
		byNumber := map[int32]peers{}
		for _, pod := range pods {
			ip, _ := netip.ParseAddr(pod.Status.PodIP)
			for _, container := range pod.Spec.Containers {
				for _, has := range container.Ports {
					if has.Name == port.Port.StrVal && has.Protocol == *port.Protocol && destinations.contains(ip) {
						byNumber[has.ContainerPort] = append(byNumber[has.ContainerPort], block{cidr: netip.PrefixFrom(ip, 32)}.peer())
					}
				}
			}
		}
		for number, addresses := range byNumber {
			out = append(out, rule{addresses, ports{numberedPort(*port.Protocol, number)}})
		}
	}
	return out
}

// simplify gives each ipBlock a rule of its own. The controller would merge their ranges, and their exceptions.
// destinations are the pods for an egress rule, and nil for an ingress rule.
func (r rule) simplify(destinations []*core.Pod) (out []rule) {
	if slices.ContainsFunc(r.ports, isNamed) {
		// If no pod has a port of that name, the controller would be left with an empty list, and allow all ports.
		r.ports = append(slices.Clone(r.ports), numberedPort(core.ProtocolSCTP, 0))
	}
	var selectors peers
	for _, peer := range r.peers {
		if peer.IPBlock == nil {
			selectors = append(selectors, peer)
		} else if addresses := parseBlock(peer.IPBlock); addresses.cidr.Addr().Is4() {
			out = append(out, rule{peers{addresses.peer()}, r.ports})
			out = append(out, namedPortRules(addresses, r.ports, destinations)...)
		}
	}
	if len(selectors) > 0 || len(r.peers) == 0 {
		out = append(out, rule{selectors, r.ports})
	}
	return out
}

// With both types in one policy, the controller would let either direction's rules allow a connection.
func inDirection(policy *networking.NetworkPolicy, direction networking.PolicyType, pods []*core.Pod) any {
	out := &networking.NetworkPolicy{}
	out.Namespace, out.Name = policy.Namespace, policy.Name+"/"+string(direction)
	out.Spec.PodSelector, out.Spec.PolicyTypes = policy.Spec.PodSelector, []networking.PolicyType{direction}
	if direction == networking.PolicyTypeIngress {
		for _, written := range policy.Spec.Ingress {
			for _, one := range (rule{written.From, written.Ports}).simplify(nil) {
				out.Spec.Ingress = append(out.Spec.Ingress, networking.NetworkPolicyIngressRule{From: one.peers, Ports: one.ports})
			}
		}
		return out
	}
	for _, written := range policy.Spec.Egress {
		for _, one := range (rule{written.To, written.Ports}).simplify(pods) {
			out.Spec.Egress = append(out.Spec.Egress, networking.NetworkPolicyEgressRule{To: one.peers, Ports: one.ports})
		}
	}
	return out
}

// listPolicies returns those that select a pod of this Node, and marks its sandbox.
func (v *view) listPolicies() (out []any) {
	for _, object := range v.policies.GetStore().List() {
		policy := object.(*networking.NetworkPolicy)
		selector, err := meta.LabelSelectorAsSelector(&policy.Spec.PodSelector)
		if err != nil {
			// An older API server has stored it. It isolates its whole namespace, and allows nothing.
			selector = labels.Everything()
			policy = &networking.NetworkPolicy{
				ObjectMeta: policy.ObjectMeta,
				Spec:       networking.NetworkPolicySpec{PolicyTypes: policy.Spec.PolicyTypes},
			}
		}
		isNeeded := false
		for _, one := range v.local {
			if one.pod.Namespace == policy.Namespace && selector.Matches(labels.Set(one.pod.Labels)) {
				one.isSelected, isNeeded = true, true
			}
		}
		for _, direction := range policy.Spec.PolicyTypes {
			if isNeeded {
				out = append(out, inDirection(policy, direction, v.all))
			}
		}
	}
	return out
}
