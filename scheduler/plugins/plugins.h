#pragma once
// The plugins, a file each, and what several of them need. Names, reasons and weights are
// upstream's.

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/codec/json.h"
#include "base/result.h"
#include "scheduler/filtering.h"
#include "scheduler/preemption.h"

namespace scheduler {

// `arguments`: JSON, as pluginConfig of a KubeSchedulerConfiguration has them; "" for none.
// InvalidArgument, which names the field.
using PluginMaker = base::Result<std::shared_ptr<const Plugin>>(std::string_view arguments);

PluginMaker make_node_name;
PluginMaker make_node_unschedulable;
PluginMaker make_taint_toleration;
PluginMaker make_node_affinity;
PluginMaker make_node_ports;
PluginMaker make_node_resources_fit;
PluginMaker make_topology_spread;
PluginMaker make_pod_affinity;
PluginMaker make_dynamic_resources;
PluginMaker make_default_preemption;
PluginMaker make_balanced_allocation;
PluginMaker make_image_locality;
PluginMaker make_node_declared_features;

struct BuiltIn {
    std::string_view name;
    PluginMaker* make;
};
// In the order in which they run.
const std::vector<BuiltIn>& built_in_plugins();

// Reads a plugin's arguments; `kind` is what their own field `kind` may say.
template <class Arguments>
base::Result<Arguments> read_arguments(std::string_view json, std::string_view kind) {
    Arguments out;
    if (json.empty()) return out;
    api::TypeMeta type;
    api::JsonProblems problems;
    TRY_VOID(api::from_json(json, &out, &type, &problems));
    if (!type.kind.empty() && type.kind != kind)
        return base::invalid_argument("kind: must be " + std::string(kind));
    if (!problems.empty()) return base::invalid_argument(api::strict_decoding_error(problems));
    return out;
}

// Whether no taint keeps the pod from the node.
bool tolerates_all(const api::core::Pod& pod, const NodeInfo& node);

// Whether nodes match a pod's nodeSelector and required node affinity. Pods with equal requirements
// share the results through the cluster. Valid for one cycle; the pod outlives it.
class RequiredNodeAffinity {
  public:
    RequiredNodeAffinity(const PodInfo& pod, const Cluster& cluster);

    bool matches_all_nodes() const { return memo_ == nullptr; }
    bool matches(const NodeInfo& node) const;

  private:
    const api::core::PodSpec& pod_;
    std::shared_ptr<NodeMemo> memo_;
};

// Selects the pods that belong together with this one: by the services that select it, and by what
// controls it. Empty when there is nothing of that kind.
std::vector<api::LabelSelector> selectors_of_owners(const PodInfo& pod, const Objects& objects);

}  // namespace scheduler
