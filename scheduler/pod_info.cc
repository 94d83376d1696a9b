#include "scheduler/pod_info.h"

#include <algorithm>
#include <limits>

#include "api/volume_binding.h"

namespace scheduler {
namespace {

// The server lets no invalid selector pass; one all the same matches nothing.
api::LabelSelector read(const api::meta::LabelSelector& selector) {
    auto out = api::LabelSelector::from(selector);
    return out ? std::move(*out) : api::LabelSelector::nothing();
}

AffinityTerm read(const api::core::PodAffinityTerm& term, const std::string& own_namespace,
                  int weight) {
    AffinityTerm out;
    out.weight = weight;
    out.topology_key = term.topologykey();
    out.namespaces.insert(term.namespaces().begin(), term.namespaces().end());
    out.chooses_namespaces = term.has_namespaceselector();
    if (out.namespaces.empty() && !out.chooses_namespaces) out.namespaces.insert(own_namespace);
    for (const auto& name : out.namespaces)
        out.id += name + ",";
    if (out.chooses_namespaces) {
        out.namespace_selector = read(term.namespaceselector());
        out.id += "(" + out.namespace_selector.to_string() + ")";
    }
    if (term.has_labelselector()) {
        out.selector = read(term.labelselector());
        out.id += ":" + out.selector.to_string();
    }
    return out;
}

template <class Affinity>
void read(const Affinity& affinity, const std::string& own_namespace, int sign,
          std::vector<AffinityTerm>* required, std::vector<AffinityTerm>* preferred) {
    for (const auto& term : affinity.requiredduringschedulingignoredduringexecution())
        required->push_back(read(term, own_namespace, 0));
    for (const auto& term : affinity.preferredduringschedulingignoredduringexecution())
        preferred->push_back(read(term.podaffinityterm(), own_namespace, sign * term.weight()));
}

}  // namespace

bool AffinityTerm::matches(const api::core::Pod& pod, const api::Labels& namespace_labels) const {
    return (namespaces.contains(pod.metadata().namespace_()) ||
            namespace_selector.matches(namespace_labels)) &&
           selector.matches(pod.metadata().labels());
}

PodInfo::PodInfo(PodPtr p)
    : pod(std::move(p)),
      key(api::key_of(*pod)),
      deleting(api::is_deleting(*pod)),
      priority(pod->spec().priority()),
      requests(requests_of(*pod)),
      scored(scored_requests_of(*pod)),
      ports(*pod) {
    for (const auto& volume : pod->spec().volumes())
        if (auto name = api::claim_name_of(*pod, volume); !name.empty())
            claims.insert(std::move(name));
    if (!pod->spec().has_affinity()) return;
    const auto& wishes = pod->spec().affinity();
    read(wishes.podaffinity(), namespace_name(), 1, &affinity, &preferred);
    read(wishes.podantiaffinity(), namespace_name(), -1, &anti_affinity, &preferred);
}

bool same_labels(const api::Labels& a, const api::Labels& b) {
    return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& label) {
               const auto it = b.find(label.first);
               return it != b.end() && it->second == label.second;
           });
}

std::int64_t started(const PodInfo& pod) {
    return pod.pod->status().has_starttime() ? pod.pod->status().starttime().seconds()
                                             : std::numeric_limits<std::int64_t>::max();
}

}  // namespace scheduler
