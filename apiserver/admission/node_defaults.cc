// What pods and nodes get of each other: pods stay a while on a node that has trouble
// (DefaultTolerationSeconds), new nodes get none before they are known to be ready
// (TaintNodesByCondition), and a pod is labelled with its node's zone and region
// (PodTopologyLabels).

#include <algorithm>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/admission/plugin.h"

namespace apiserver {

namespace core = api::core;

namespace {

constexpr const char* kNotReady = "node.kubernetes.io/not-ready";
constexpr const char* kUnreachable = "node.kubernetes.io/unreachable";

}  // namespace

base::Status add_default_tolerations(const Admitting& write) {
    auto* pod = write.object_as<core::Pod>();
    for (const char* key : {kNotReady, kUnreachable}) {
        const bool has = std::ranges::any_of(pod->spec().tolerations(), [&](const auto& t) {
            return (t.key() == key || t.key().empty()) &&
                   (t.effect() == "NoExecute" || t.effect().empty());
        });
        if (has) continue;
        write.write.unshare_spec();
        auto* t = pod->mutable_spec()->add_tolerations();
        t->set_key(key);
        t->set_operator_("Exists");
        t->set_effect("NoExecute");
        const AdmissionOptions& options = write.config().options;
        t->set_tolerationseconds(t->key() == kNotReady ? options.not_ready_toleration_seconds
                                                       : options.unreachable_toleration_seconds);
    }
    return {};
}

base::Status add_topology_labels(const Admitting& write) {
    auto* pod = write.object_as<core::Pod>();
    const auto& nodes = api::resource_of<core::Node>();
    const auto found = write.caches().of(nodes).find(nodes.storage_key("", pod->spec().nodename()));
    if (found == nullptr) return {};
    for (const char* key : {"topology.kubernetes.io/region", "topology.kubernetes.io/zone"})
        if (const auto label = found->label(key))
            (*pod->mutable_metadata()->mutable_labels())[key] = *label;
    return {};
}

base::Status taint_new_node(const Admitting& write) {
    auto* spec = write.object_as<core::Node>()->mutable_spec();
    const bool has = std::ranges::any_of(spec->taints(), [](const auto& taint) {
        return taint.key() == kNotReady && taint.effect() == "NoSchedule";
    });
    if (has) return {};
    auto* taint = spec->add_taints();
    taint->set_key(kNotReady);
    taint->set_effect("NoSchedule");
    return {};
}

}  // namespace apiserver
