#include "controllers/workloads/daemon_plan.h"

#include <algorithm>
#include <tuple>
#include <unordered_set>

#include "api/node_affinity.h"
#include "api/quantity.h"
#include "controllers/workloads/revisions.h"

namespace controllers {
namespace {

using api::apps::DaemonSet;
using api::core::Node;
using api::core::Pod;
using api::core::PodSpec;

constexpr const char* kGeneration = "pod-template-generation";
constexpr const char* kDeprecatedGeneration = "deprecated.daemonset.template.generation";

// Daemons stay where others must not come, or are sent away.
void add_tolerations(PodSpec* pod) {
    const auto add = [&](const std::string& taint, const char* effect) {
        const std::string key = "node.kubernetes.io/" + taint;
        auto* all = pod->mutable_tolerations();
        const auto it = std::find_if(all->begin(), all->end(), [&](const auto& t) {
            return t.key() == key && t.effect() == effect && t.operator_() == "Exists" &&
                   t.value().empty();
        });
        auto* toleration = it == all->end() ? all->Add() : &*it;
        toleration->set_key(key);
        toleration->set_operator_("Exists");
        toleration->set_effect(effect);
        toleration->clear_tolerationseconds();
    };
    add("not-ready", "NoExecute");
    add("unreachable", "NoExecute");
    for (const char* taint : {"disk-pressure", "memory-pressure", "pid-pressure", "unschedulable"})
        add(taint, "NoSchedule");
    if (pod->hostnetwork()) add("network-unavailable", "NoSchedule");
}

bool tolerates_all(const PodSpec& pod, const Node& node, bool only_execute) {
    const auto& taints = node.spec().taints();
    return std::all_of(taints.begin(), taints.end(), [&](const auto& taint) {
        const bool counts =
            taint.effect() == "NoExecute" || (taint.effect() == "NoSchedule" && !only_execute);
        return !counts || api::tolerates(pod, taint);
    });
}

struct Limits {
    int unavailable = 0;
    int surge = 0;
};

Limits limits_of(const DaemonSet& set, int desired) {
    const auto& rolling = set.spec().updatestrategy().rollingupdate();
    Limits out;
    out.unavailable = rolling.has_maxunavailable()
                          ? api::scaled_value(rolling.maxunavailable(), desired, true).value_or(1)
                          : 1;
    if (rolling.has_maxsurge())
        out.surge = api::scaled_value(rolling.maxsurge(), desired, true).value_or(0);
    if (out.surge == 0 && out.unavailable == 0) out.unavailable = 1;
    return out;
}

bool surges(const DaemonSet& set) {
    return limits_of(set, 1).surge > 0;
}

bool is_new(const DaemonView& view, const Pod& pod) {
    const auto generation = api::annotation(*view.set, kDeprecatedGeneration);
    return api::label(pod, kRevisionHash) == view.hash ||
           (!generation.empty() && api::label(pod, kGeneration) == generation);
}

bool works(const DaemonView& view, const Pod& pod) {
    return is_available(pod, std::chrono::seconds(view.set->spec().minreadyseconds()), view.now);
}

// The longest there first: bound ones before those that wait.
void sort_by_age(Pods* pods) {
    const auto age = [](const PodPtr& pod) {
        const auto& m = pod->metadata();
        return std::tuple(pod->spec().nodename().empty(), m.creationtimestamp().seconds(),
                          std::string_view(m.name()));
    };
    std::sort(pods->begin(), pods->end(),
              [&](const auto& a, const auto& b) { return age(a) < age(b); });
}

// Of several pods on a node one stays; while it is replaced, an old and a new one.
void remove_surplus(const DaemonView& view, Pods live, Pods* remove) {
    sort_by_age(&live);
    if (!surges(*view.set)) {
        if (live.size() > 1) remove->insert(remove->end(), live.begin() + 1, live.end());
        return;
    }
    PodPtr old_one;
    PodPtr new_one;
    for (const auto& pod : live) {
        auto& kept = is_new(view, *pod) ? new_one : old_one;
        if (kept == nullptr)
            kept = pod;
        else
            remove->push_back(pod);
    }
    if (old_one != nullptr && new_one != nullptr && (!is_ready(*old_one) || works(view, *new_one)))
        remove->push_back(old_one);
}

// The one old and the one new pod of a node that are not on their way out.
struct Pair {
    PodPtr old_one;
    PodPtr new_one;
    bool several = false;  // of one kind: that is no state to decide on
};
Pair pair_of(const DaemonView& view, const DaemonNode& node) {
    Pair out;
    for (const auto& pod : node.pods) {
        if (api::is_deleting(*pod)) continue;
        auto& place = is_new(view, *pod) ? out.new_one : out.old_one;
        out.several |= place != nullptr;
        place = pod;
    }
    return out;
}

int count_wanted(const DaemonNodes& nodes) {
    return static_cast<int>(std::count_if(nodes.begin(), nodes.end(),
                                          [](const auto& entry) { return entry.second.wanted; }));
}

DaemonStep replace_in_place(const DaemonView& view, const DaemonNodes& nodes, int most) {
    DaemonStep out;
    Pods candidates;
    int unavailable = 0;
    for (const auto& [name, node] : nodes) {
        if (!node.wanted && node.pods.empty()) continue;
        const Pair pair = pair_of(view, node);
        if (pair.several || (pair.old_one == nullptr) == (pair.new_one == nullptr)) {
            ++unavailable;
        } else if (pair.new_one != nullptr) {
            if (!works(view, *pair.new_one)) ++unavailable;
        } else if (works(view, *pair.old_one)) {
            candidates.push_back(pair.old_one);
        } else {
            // It costs nothing.
            ++unavailable;
            out.remove.push_back(pair.old_one);
        }
    }
    const auto room = static_cast<std::size_t>(std::max(most - unavailable, 0));
    candidates.resize(std::min(candidates.size(), room));
    out.remove.insert(out.remove.end(), candidates.begin(), candidates.end());
    return out;
}

DaemonStep replace_side_by_side(const DaemonView& view, const DaemonNodes& nodes, int most) {
    DaemonStep out;
    std::vector<std::string> candidates;
    int surging = 0;
    int available = 0;
    for (const auto& pod : view.pods)
        if (!api::is_deleting(*pod) && works(view, *pod)) ++available;
    int spare = available - count_wanted(nodes);
    for (const auto& [name, node] : nodes) {
        const Pair pair = pair_of(view, node);
        if (pair.several) {
            ++surging;
        } else if (pair.old_one == nullptr) {
            continue;
        } else if (!node.wanted) {
            // A set that moves elsewhere keeps its old pods until the new ones are there.
            if (works(view, *pair.old_one) && spare-- <= 0) continue;
            out.remove.push_back(pair.old_one);
        } else if (pair.new_one != nullptr) {
            if (works(view, *pair.new_one))
                out.remove.push_back(pair.old_one);
            else
                ++surging;
        } else if (works(view, *pair.old_one)) {
            candidates.push_back(name);
        } else {
            out.create.push_back(name);
        }
    }
    const auto room = static_cast<std::size_t>(std::max(most - surging, 0));
    candidates.resize(std::min(candidates.size(), room));
    out.create.insert(out.create.end(), candidates.begin(), candidates.end());
    return out;
}

}  // namespace

std::string node_of(const Pod& pod) {
    if (!pod.spec().nodename().empty()) return pod.spec().nodename();
    const auto& required =
        pod.spec().affinity().nodeaffinity().requiredduringschedulingignoredduringexecution();
    for (const auto& term : required.nodeselectorterms())
        for (const auto& field : term.matchfields())
            if (field.key() == "metadata.name" && field.operator_() == "In" &&
                field.values_size() == 1)
                return field.values(0);
    return {};
}

std::shared_ptr<Pod> daemon_pod(const DaemonSet& set, const std::string& node,
                                const std::string& hash) {
    auto pod = pod_from_template(set.spec().template_(), set);
    auto& labels = *pod->mutable_metadata()->mutable_labels();
    labels[kRevisionHash] = hash;
    if (const auto generation = api::annotation(set, kDeprecatedGeneration); !generation.empty())
        labels[kGeneration] = generation;
    add_tolerations(pod->mutable_spec());
    auto* required = pod->mutable_spec()
                         ->mutable_affinity()
                         ->mutable_nodeaffinity()
                         ->mutable_requiredduringschedulingignoredduringexecution();
    required->clear_nodeselectorterms();
    auto* field = required->add_nodeselectorterms()->add_matchfields();
    field->set_key("metadata.name");
    field->set_operator_("In");
    field->add_values(node);
    return pod;
}

DaemonNodes daemon_nodes(const DaemonView& view) {
    DaemonNodes out;
    std::unordered_set<std::string_view> known;
    PodSpec pod = view.set->spec().template_().spec();
    add_tolerations(&pod);
    for (const auto& node : view.nodes) {
        const std::string& name = node->metadata().name();
        const bool fits =
            (pod.nodename().empty() || pod.nodename() == name) && api::wants_node(pod, *node);
        known.insert(name);
        DaemonNode& entry = out[name];
        entry.allowed = fits && tolerates_all(pod, *node, true);
        entry.wanted = entry.allowed && tolerates_all(pod, *node, false);
    }
    for (const auto& pod_there : view.pods) {
        // One that has ended and is held by a finalizer is in nobody's way.
        if (api::is_terminal(*pod_there) && api::is_deleting(*pod_there)) continue;
        // The Node may register again; if it does not, pod GC removes the pod.
        if (const auto& bound = pod_there->spec().nodename();
            !bound.empty() && !known.contains(bound))
            continue;
        out[node_of(*pod_there)].pods.push_back(pod_there);
    }
    return out;
}

DaemonStep place_daemons(const DaemonView& view, const DaemonNodes& nodes) {
    DaemonStep out;
    const bool surge = surges(*view.set);
    for (const auto& [name, node] : nodes) {
        Pods live;
        bool there = false;
        for (const auto& pod : node.pods) {
            const bool deleting = api::is_deleting(*pod);
            there |= !deleting || !surge;
            if (deleting) continue;
            if (!node.allowed)
                out.remove.push_back(pod);
            else if (api::is_terminal(*pod))
                out.ended.push_back(pod);
            else
                live.push_back(pod);
        }
        if (!there && node.wanted) out.create.push_back(name);
        remove_surplus(view, std::move(live), &out.remove);
    }
    return out;
}

DaemonStep update_daemons(const DaemonView& view, const DaemonNodes& nodes) {
    const auto& type = view.set->spec().updatestrategy().type();
    if (type == "OnDelete") return {};
    const Limits most = limits_of(*view.set, count_wanted(nodes));
    return most.surge > 0 ? replace_side_by_side(view, nodes, most.surge)
                          : replace_in_place(view, nodes, most.unavailable);
}

void set_daemon_counts(const DaemonView& view, const DaemonNodes& nodes,
                       api::apps::DaemonSetStatus* status) {
    int desired = 0, current = 0, misplaced = 0, ready = 0, available = 0, updated = 0;
    for (const auto& [name, node] : nodes) {
        if (!node.wanted) {
            misplaced += node.pods.empty() ? 0 : 1;
            continue;
        }
        ++desired;
        if (node.pods.empty()) continue;
        ++current;
        Pods by_age = node.pods;
        sort_by_age(&by_age);
        const Pod& oldest = *by_age[0];
        ready += is_ready(oldest) ? 1 : 0;
        available += works(view, oldest) ? 1 : 0;
        updated += is_new(view, oldest) ? 1 : 0;
    }
    status->set_desirednumberscheduled(desired);
    status->set_currentnumberscheduled(current);
    status->set_numbermisscheduled(misplaced);
    status->set_numberready(ready);
    status->set_numberavailable(available);
    status->set_updatednumberscheduled(updated);
    status->set_numberunavailable(desired - available);
}

}  // namespace controllers
