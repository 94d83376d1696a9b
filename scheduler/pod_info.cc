#include "scheduler/pod_info.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <limits>

#include "api/pod.h"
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

bool is_preemption_target(const api::core::Pod& pod) {
    return std::ranges::any_of(pod.status().conditions(), [](const auto& condition) {
        return condition.type() == std::string_view("DisruptionTarget") &&
               condition.status() == "True" && condition.reason() == "PreemptionByScheduler";
    });
}

// Each change of the spec, except for the binding, starts a new generation. Before Kubernetes 1.33,
// pods had none.
bool has_shape_of(const PodInfo& now, const PodInfo& before) {
    const auto& m = now.pod->metadata();
    return m.generation() > 0 && m.generation() == before.pod->metadata().generation() &&
           m.uid() == before.uid() && now.node == before.node &&
           now.resize_status == before.resize_status &&
           api::is_deleting(*now.pod) == before.shape->deleting &&
           same_labels(m.labels(), before.labels());
}

}  // namespace

bool AffinityTerm::matches(const PodShape& pod, const api::Labels& namespace_labels) const {
    return (namespaces.contains(pod.namespace_name) ||
            namespace_selector.matches(namespace_labels)) &&
           selector.matches(pod.labels);
}

std::string AffinityTerm::only_namespace() const {
    return namespaces.size() == 1 && !chooses_namespaces ? *namespaces.begin() : "";
}

bool AffinityTerm::operator==(const AffinityTerm& other) const {
    return id == other.id && topology_key == other.topology_key && weight == other.weight;
}

PodShape::PodShape(const api::core::Pod& pod)
    : requests(requests_of(pod)),
      scored(scored_requests_of(pod)),
      namespace_name(pod.metadata().namespace_()),
      labels(pod.metadata().labels()),
      deleting(api::is_deleting(pod)),
      ports(pod) {
    for (const auto& volume : pod.spec().volumes())
        if (auto name = api::claim_name_of(pod, volume); !name.empty())
            claims.insert(std::move(name));
    if (!pod.spec().has_affinity()) return;
    const auto& wishes = pod.spec().affinity();
    read(wishes.podaffinity(), namespace_name, 1, &affinity, &preferred);
    read(wishes.podantiaffinity(), namespace_name, -1, &anti_affinity, &preferred);
}

bool PodShape::operator==(const PodShape& other) const {
    return requests == other.requests && scored == other.scored &&
           namespace_name == other.namespace_name && same_labels(labels, other.labels) &&
           deleting == other.deleting && ports == other.ports && claims == other.claims &&
           affinity == other.affinity && anti_affinity == other.anti_affinity &&
           preferred == other.preferred;
}

// Covers every member that has many possible values: shapes with equal hashes are compared in turn.
std::size_t PodShape::Hash::operator()(const PodShape& shape) const {
    std::size_t out = 0;
    for (const auto& [key, value] : shape.labels)  // in any order
        out += boost::hash_value(std::tie(key, value));
    boost::hash_combine(out, shape.namespace_name);
    boost::hash_combine(out, shape.claims);
    boost::hash_combine(out, shape.ports.hash());
    for (const auto* resources : {&shape.requests, &shape.scored}) {
        for (const auto amount :
             {resources->milli_cpu, resources->memory, resources->ephemeral_storage})
            boost::hash_combine(out, static_cast<std::int64_t>(amount));
        for (const auto& [name, amount] : resources->others)
            boost::hash_combine(out, std::pair(name, static_cast<std::int64_t>(amount)));
    }
    for (const auto* terms : {&shape.affinity, &shape.anti_affinity, &shape.preferred})
        for (const auto& term : *terms)
            boost::hash_combine(out, std::tie(term.id, term.topology_key, term.weight));
    return out;
}

PodInfo::PodInfo(PodPtr p, PodShapes* shared, const PodInfo* previous)
    : started(p->status().has_starttime() ? p->status().starttime().seconds()
                                          : std::numeric_limits<std::int64_t>::max()),
      priority(p->spec().priority()),
      terminal(api::is_terminal(*p)),
      preempted(is_preemption_target(*p)),
      pod(std::move(p)),
      key(api::key_of(*pod)),
      node(pod->spec().nodename()) {
    if (shared == nullptr) {
        shape = std::make_shared<const PodShape>(*pod);
        return;
    }
    resize_status = shared->resize_statuses.intern(api::resize_status_of(*pod));
    shape = previous != nullptr && has_shape_of(*this, *previous)
                ? previous->shape
                : shared->shapes.intern(PodShape(*pod));
}

bool same_labels(const api::Labels& a, const api::Labels& b) {
    return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& label) {
               const auto it = b.find(label.first);
               return it != b.end() && it->second == label.second;
           });
}

}  // namespace scheduler
