#include "api/kinds/core/pod_updates.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "api/kinds/cells.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/selector.h"
#include "api/util.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

template <class List>
std::string shown_list(const List& list) {
    return "[" + joined(list, [](const auto& one) { return go_json(one); }) + "]";
}

// Each of these has rules of its own for what may change, and then stands in `now` as it was.

void settle_containers(core::PodSpec* now, const core::PodSpec& before) {
    const auto take_images = [](auto* to, const auto& from) {
        for (int i = 0; i < to->size(); ++i)
            (*to)[i].set_image(from[i].image());
    };
    take_images(now->mutable_containers(), before.containers());
    take_images(now->mutable_initcontainers(), before.initcontainers());
}

void settle_deadline(core::PodSpec* now, const core::PodSpec& before, const Place& at) {
    if (now->has_activedeadlineseconds()) {
        const auto seconds = now->activedeadlineseconds();
        if (at.is_within(seconds, 0, kMostId) && before.has_activedeadlineseconds() &&
            seconds > before.activedeadlineseconds())
            at.invalid_number(seconds, "must be less than or equal to previous value");
    } else if (before.has_activedeadlineseconds()) {
        at.invalid_json("null", "must not update from a positive integer to nil value");
    }
    now->clear_activedeadlineseconds();
    if (before.has_activedeadlineseconds())
        now->set_activedeadlineseconds(before.activedeadlineseconds());
}

void settle_tolerations(core::PodSpec* now, const core::PodSpec& before, const Place& at) {
    const auto what = [](const core::Toleration& t) {
        return std::array<std::string_view, 4>{t.key(), t.operator_(), t.value(), t.effect()};
    };
    std::set<std::array<std::string_view, 4>> known;
    for (const auto& t : now->tolerations())
        known.insert(what(t));
    if (!std::ranges::all_of(before.tolerations(),
                             [&](const auto& old) { return known.contains(what(old)); }))
        at.forbidden("existing toleration can not be modified except its tolerationSeconds");
    *now->mutable_tolerations() = before.tolerations();
}

void settle_gates(core::PodSpec* now, const core::PodSpec& before, const Place& at) {
    std::set<std::string_view> known;
    for (const auto& gate : before.schedulinggates())
        known.insert(gate.name());
    for (int i = 0; i < now->schedulinggates_size(); ++i) {
        const std::string& name = now->schedulinggates(i).name();
        if (!known.contains(name))
            (at[i] / "name")
                .forbidden(fmt::format(
                    "only deletion is allowed, but found new scheduling gate '{}'", name));
    }
    *now->mutable_schedulinggates() = before.schedulinggates();
}

template <class List>
bool begins_with(const List& list, const List& start) {
    return list.size() >= start.size() &&
           std::equal(start.begin(), start.end(), list.begin(),
                      [](const auto& a, const auto& b) { return api::equivalent(a, b); });
}

void check_narrower(const core::NodeSelector& now, const core::NodeSelector& before,
                    const Place& at) {
    const auto& terms = now.nodeselectorterms();
    const auto& old = before.nodeselectorterms();
    if (old.empty()) return;
    if (terms.size() != old.size())
        return at.invalid_json(
            shown_list(terms),
            "no additions/deletions to non-empty NodeSelectorTerms list are allowed");
    for (int i = 0; i < old.size(); ++i) {
        // An empty term matches nothing: with an expression it would match more.
        const bool was_empty = old[i].matchexpressions().empty() && old[i].matchfields().empty();
        const bool fits =
            was_empty ? terms[i].matchexpressions().empty() && terms[i].matchfields().empty()
                      : begins_with(terms[i].matchexpressions(), old[i].matchexpressions()) &&
                            begins_with(terms[i].matchfields(), old[i].matchfields());
        if (!fits)
            at[i].invalid_json(go_json(terms[i]),
                               "only additions are allowed (no mutations or deletions)");
    }
}

// Where a pod may run can become narrower, as long as nobody has looked for a place.
void settle_placement(core::PodSpec* now, const core::PodSpec& before, const Place& spec) {
    const auto& labels = now->nodeselector();
    if (!std::ranges::all_of(before.nodeselector(), [&](const auto& old) {
            const auto found = labels.find(old.first);
            return found != labels.end() && found->second == old.second;
        }))
        (spec / "nodeSelector")
            .invalid_json(
                api::labels_text(labels),
                "only additions to spec.nodeSelector are allowed (no mutations or deletions)");
    *now->mutable_nodeselector() = before.nodeselector();
    check_narrower(
        now->affinity().nodeaffinity().requiredduringschedulingignoredduringexecution(),
        before.affinity().nodeaffinity().requiredduringschedulingignoredduringexecution(),
        spec / "affinity" / "nodeAffinity" / "requiredDuringSchedulingIgnoredDuringExecution" /
            "nodeSelectorTerms");
    if (before.affinity().has_nodeaffinity())
        *now->mutable_affinity()->mutable_nodeaffinity() = before.affinity().nodeaffinity();
    else if (now->has_affinity())
        now->mutable_affinity()->clear_nodeaffinity();
}

}  // namespace

void check_pod_update(const core::Pod& pod, const core::Pod& old, const Place& at) {
    check_pod_annotations_update(pod.metadata().annotations(), old.metadata().annotations(),
                                 at / "metadata" / "annotations");
    if (api::same(pod.spec(), old.spec())) return;
    core::PodSpec now = pod.spec();
    const core::PodSpec& before = old.spec();
    const Place spec = at / "spec";
    const char* counted = "pod updates may not add or remove containers";
    if (now.containers_size() != before.containers_size())
        return (spec / "containers").forbidden(counted);
    if (now.initcontainers_size() != before.initcontainers_size())
        return (spec / "initContainers").forbidden(counted);
    settle_containers(&now, before);
    settle_deadline(&now, before, spec / "activeDeadlineSeconds");
    settle_tolerations(&now, before, spec / "tolerations");
    settle_gates(&now, before, spec / "schedulingGates");
    if (!before.schedulinggates().empty()) {
        settle_placement(&now, before, spec);
        // Where there was only what has been added.
        if (!before.has_affinity() && now.affinity().ByteSizeLong() == 0) now.clear_affinity();
    }
    if (before.terminationgraceperiodseconds() < 0 && now.terminationgraceperiodseconds() == 1)
        now.set_terminationgraceperiodseconds(before.terminationgraceperiodseconds());
    if (go_json(now) != go_json(before))
        spec.forbidden(
            "pod updates may not change fields other than `spec.containers[*].image`,"
            "`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` "
            "(only additions to existing tolerations),`spec.terminationGracePeriodSeconds` "
            "(allow it to be set to 1 if it was previously negative)");
}

void check_ephemeral_containers(const core::Pod& pod, const core::Pod& old, const Place& at) {
    if (old.metadata().annotations().contains(kMirrorPod))
        return Place("[]", at.errors())
            .forbidden("static pods do not support ephemeral containers");
    std::map<std::string_view, const core::EphemeralContainer*> now;
    for (const auto& c : pod.spec().ephemeralcontainers())
        now[c.ephemeralcontainercommon().name()] = &c;
    for (const auto& c : old.spec().ephemeralcontainers()) {
        const std::string& name = c.ephemeralcontainercommon().name();
        const auto found = now.find(name);
        const char* what = found == now.end()                      ? "removed"
                           : go_json(*found->second) != go_json(c) ? "changed"
                                                                   : nullptr;
        if (what != nullptr)
            (at / "spec" / "ephemeralContainers")
                .forbidden(
                    fmt::format("existing ephemeral containers \"{}\" may not be {}", name, what));
    }
}

}  // namespace kinds
