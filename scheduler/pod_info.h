#pragma once
// What the scheduler reads of a pod, worked out once: what it asks for, and its terms of pod
// affinity. Pure; immutable and shared.

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/object.h"
#include "api/selector.h"
#include "scheduler/interner.h"
#include "scheduler/resources.h"

namespace scheduler {

using PodPtr = api::Ptr<api::core::Pod>;

struct PodShape;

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
    bool matches(const PodShape& pod, const api::Labels& namespace_labels) const;
    // The only namespace in which it can match pods; "" if there may be several.
    std::string only_namespace() const;
    bool operator==(const AffinityTerm& other) const;
};

// The part of a pod that is usually equal for all replicas of a workload, which then share it.
struct PodShape {
    explicit PodShape(const api::core::Pod& pod);
    bool operator==(const PodShape& other) const;
    struct Hash {
        std::size_t operator()(const PodShape& shape) const;
    };

    Resources requests;
    Resources scored;
    std::string namespace_name;
    api::Labels labels;
    bool deleting = false;
    HostPorts ports;
    std::set<std::string> claims;             // names of its volumes' claims
    std::vector<AffinityTerm> affinity;       // required
    std::vector<AffinityTerm> anti_affinity;  // required
    std::vector<AffinityTerm> preferred;      // both
};
// What pods share.
struct PodShapes {
    Interner<PodShape, PodShape::Hash> shapes;
    Interner<std::string> resize_statuses;
};

struct PodInfo {
    // Without `shared`, the pod gets a shape of its own. It keeps that of `previous`, which may be
    // null or any pod, if that is a revision of it whose shape was derived from the same values.
    explicit PodInfo(PodPtr pod, PodShapes* shared = nullptr, const PodInfo* previous = nullptr);

    std::shared_ptr<const PodShape> shape;
    std::shared_ptr<const std::string> resize_status;  // api::resize_status_of(), with `shared`
    std::int64_t started = 0;  // seconds since 1970; a pod that has not started is the youngest
    int priority = 0;
    bool terminal = false;
    bool preempted = false;  // its DisruptionTarget condition names the scheduler
    // Complete only while the pod has no node. Of an assigned pod, read nothing but what
    // scheduler/trim.h lists.
    PodPtr pod;
    std::string key;   // "namespace/name"
    std::string node;  // spec.nodeName

    const std::string& uid() const { return pod->metadata().uid(); }
    const std::string& namespace_name() const { return shape->namespace_name; }
    const api::Labels& labels() const { return shape->labels; }
};
using PodInfoPtr = std::shared_ptr<const PodInfo>;

bool same_labels(const api::Labels& a, const api::Labels& b);

}  // namespace scheduler
