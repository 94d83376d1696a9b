#pragma once
// Which nodes a DaemonSet runs a pod on, which pods it has too many of or lacks, and how it
// replaces old ones. Pure.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/proto/apps_v1.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "controllers/pod_util.h"

namespace controllers {

struct DaemonView {
    api::Ptr<api::apps::DaemonSet> set;
    std::vector<api::Ptr<api::core::Node>> nodes;
    Pods pods;         // all that it claims
    std::string hash;  // of the present revision
    WallTime now;
};

// The pod's node; of one that is not bound yet, the one that it was made for.
std::string node_of(const api::core::Pod& pod);
// The set's pod for this node: the scheduler takes it there and nowhere else.
std::shared_ptr<api::core::Pod> daemon_pod(const api::apps::DaemonSet& set, const std::string& node,
                                           const std::string& hash);

// The pods of a node that the set knows.
struct DaemonNode {
    bool wanted = false;   // should run one
    bool allowed = false;  // one that is there may stay
    Pods pods;
};
using DaemonNodes = std::map<std::string, DaemonNode>;
DaemonNodes daemon_nodes(const DaemonView& view);

struct DaemonStep {
    std::vector<std::string> create;  // nodes
    Pods remove;
    Pods ended;  // pods that ended by themselves: they go, too, but not too often
    bool empty() const { return create.empty() && remove.empty() && ended.empty(); }
};
// So that each node has what it should.
DaemonStep place_daemons(const DaemonView& view, const DaemonNodes& nodes);
// So that old pods become new ones, as fast as the updateStrategy lets them. Where each node has
// what it should.
DaemonStep update_daemons(const DaemonView& view, const DaemonNodes& nodes);

// But for observedGeneration and collisionCount.
void set_daemon_counts(const DaemonView& view, const DaemonNodes& nodes,
                       api::apps::DaemonSetStatus* status);

}  // namespace controllers
