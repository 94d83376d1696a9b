#pragma once
// What the scheduler reads of a pod, worked out once: what it asks for, and its terms of pod
// affinity. Pure; immutable and shared.

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/selector.h"
#include "scheduler/resources.h"

namespace scheduler {

using PodPtr = api::Ptr<api::core::Pod>;

// Which pods, and how near.
struct AffinityTerm {
    std::set<std::string> namespaces;
    bool chooses_namespaces = false;  // others also, by their labels:
    api::LabelSelector namespace_selector = api::LabelSelector::nothing();
    api::LabelSelector selector = api::LabelSelector::nothing();
    std::string topology_key;
    int weight = 0;  // of a preferred one; below 0: to be avoided
    std::string id;  // equal for terms that match the same pods

    // `namespace_labels`: of the pod's namespace.
    bool matches(const api::core::Pod& pod, const api::Labels& namespace_labels) const;
};

struct PodInfo {
    explicit PodInfo(PodPtr pod);

    PodPtr pod;
    std::string key;  // "namespace/name"
    bool deleting = false;
    int priority = 0;
    Resources requests;
    Resources scored;
    HostPorts ports;
    std::set<std::string> claims;             // names of its volumes' claims
    std::vector<AffinityTerm> affinity;       // required
    std::vector<AffinityTerm> anti_affinity;  // required
    std::vector<AffinityTerm> preferred;      // both

    const std::string& namespace_name() const { return pod->metadata().namespace_(); }
    const api::Labels& labels() const { return pod->metadata().labels(); }
};
using PodInfoPtr = std::shared_ptr<const PodInfo>;

bool same_labels(const api::Labels& a, const api::Labels& b);

// Seconds since 1970; one that has not been started is the youngest.
std::int64_t started(const PodInfo& pod);

}  // namespace scheduler
