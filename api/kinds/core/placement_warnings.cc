#include <algorithm>
#include <string_view>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/proto/meta_v1.pb.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

std::string_view old_label(std::string_view key) {
    constexpr std::pair<std::string_view, std::string_view> kOld[] = {
        {"beta.kubernetes.io/arch", "deprecated since v1.14; use \"kubernetes.io/arch\" instead"},
        {"beta.kubernetes.io/os", "deprecated since v1.14; use \"kubernetes.io/os\" instead"},
        {"failure-domain.beta.kubernetes.io/region",
         "deprecated since v1.17; use \"topology.kubernetes.io/region\" instead"},
        {"failure-domain.beta.kubernetes.io/zone",
         "deprecated since v1.17; use \"topology.kubernetes.io/zone\" instead"},
        {"beta.kubernetes.io/instance-type",
         "deprecated since v1.17; use \"node.kubernetes.io/instance-type\" instead"},
        {"app.kubernetes.io/created-by", "deprecated since v1.9"},
        {"scheduler.alpha.kubernetes.io/preferAvoidPods",
         "deprecated since v1.22; use Taints and Tolerations instead"},
        {"node-role.kubernetes.io/master", "use \"node-role.kubernetes.io/control-plane\" instead"},
    };
    const auto* found = std::ranges::find(kOld, key, [](const auto& entry) { return entry.first; });
    return found == std::end(kOld) ? std::string_view() : found->second;
}

namespace {

void warn_of_key(const std::string& key, const Place& at, Notes* notes) {
    if (const auto text = old_label(key); !text.empty()) notes->add(at, "{} is {}", key, text);
}

void warn_of_node_affinity(const core::NodeAffinity& affinity, const Place& at, Notes* notes) {
    const auto& required = affinity.requiredduringschedulingignoredduringexecution();
    const Place terms = at / "requiredDuringSchedulingIgnoredDuringExecution" / "nodeSelectorTerms";
    for (int i = 0; i < required.nodeselectorterms_size(); ++i)
        for (int k = 0; k < required.nodeselectorterms(i).matchexpressions_size(); ++k)
            warn_of_key(required.nodeselectorterms(i).matchexpressions(k).key(),
                        (terms[i] / "matchExpressions")[k] / "key", notes);
    const Place wishes = at / "preferredDuringSchedulingIgnoredDuringExecution";
    for (int i = 0; i < affinity.preferredduringschedulingignoredduringexecution_size(); ++i) {
        const auto& term = affinity.preferredduringschedulingignoredduringexecution(i).preference();
        for (int k = 0; k < term.matchexpressions_size(); ++k) {
            const auto& r = term.matchexpressions(k);
            const Place one = (wishes[i] / "preference" / "matchExpressions")[k];
            warn_of_key(r.key(), one / "key", notes);
            for (int v = 0; v < r.values_size(); ++v)
                if (const auto wrong = api::bad_label_value(r.values(v)); !wrong.empty())
                    notes->add((one / "values")[v], "{} is invalid, {}", r.values(v), wrong);
        }
    }
}

constexpr const char* kNoSelector = "a null labelSelector results in matching no pod";

template <class Affinity>
void warn_of_terms(const Affinity& affinity, const Place& at, Notes* notes) {
    const Place required = at / "requiredDuringSchedulingIgnoredDuringExecution";
    const Place preferred = at / "preferredDuringSchedulingIgnoredDuringExecution";
    for (int i = 0; i < affinity.requiredduringschedulingignoredduringexecution_size(); ++i)
        if (!affinity.requiredduringschedulingignoredduringexecution(i).has_labelselector())
            notes->add(required[i] / "labelSelector", "{}", kNoSelector);
    for (int i = 0; i < affinity.preferredduringschedulingignoredduringexecution_size(); ++i)
        if (!affinity.preferredduringschedulingignoredduringexecution(i)
                 .podaffinityterm()
                 .has_labelselector())
            notes->add(preferred[i] / "podAffinityTerm" / "labelSelector", "{}", kNoSelector);
}

}  // namespace

void warn_of_placement(const core::PodSpec& pod, const Place& spec, Notes* notes) {
    for (const auto key : names_of(pod.nodeselector()))
        if (const auto text = old_label(key); !text.empty())
            notes->add((spec / "nodeSelector").key(key), "{}", text);
    warn_of_node_affinity(pod.affinity().nodeaffinity(), spec / "affinity" / "nodeAffinity", notes);
    for (int i = 0; i < pod.topologyspreadconstraints_size(); ++i) {
        const auto& c = pod.topologyspreadconstraints(i);
        const Place at = (spec / "topologySpreadConstraints")[i];
        warn_of_key(c.topologykey(), at / "topologyKey", notes);
        if (!c.has_labelselector()) notes->add(at / "labelSelector", "{}", kNoSelector);
    }
}

void warn_of_affinity(const core::PodSpec& pod, const Place& spec, Notes* notes) {
    warn_of_terms(pod.affinity().podaffinity(), spec / "affinity" / "podAffinity", notes);
    warn_of_terms(pod.affinity().podantiaffinity(), spec / "affinity" / "podAntiAffinity", notes);
}

}  // namespace kinds
