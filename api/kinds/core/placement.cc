#include "api/kinds/core/placement.h"

#include <fmt/format.h>

#include <map>
#include <set>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/proto/meta_v1.pb.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

constexpr const char* kNoSelector = "must not be specified when labelSelector is not set";

void check_weight(std::int32_t weight, const Place& at) {
    if (weight < 1 || weight > 100)
        (at / "weight").invalid_number(weight, "must be in the range 1-100");
}

// The server has added an expression for each key that it takes from the pod: a second one is the
// user's.
template <class Keys>
void check_mentioned_once(const Keys& keys, const api::meta::LabelSelector& selector,
                          const Place& at) {
    std::map<std::string_view, int> wanted;
    for (int i = 0; i < keys.size(); ++i)
        wanted[keys[i]] = i;
    if (wanted.empty()) return;
    std::set<std::string_view> seen;
    for (const auto& [key, value] : selector.matchlabels())
        seen.insert(key);
    for (const auto& r : selector.matchexpressions()) {
        const auto found = wanted.find(r.key());
        if (!seen.insert(r.key()).second && found != wanted.end())
            at[found->second].invalid(r.key(), "exists in both matchLabelKeys and labelSelector");
    }
}

// Keys whose values the server takes from the pod itself.
template <class Term>
void check_label_keys(const Term& term, const Place& at) {
    const auto check = [&](const auto& keys, const char* field) {
        if (!keys.empty() && !term.has_labelselector()) return (at / field).forbidden(kNoSelector);
        for (int i = 0; i < keys.size(); ++i)
            (at / field)[i].obeys(keys[i], api::bad_qualified_name);
        check_mentioned_once(keys, term.labelselector(), at);
    };
    check(term.matchlabelkeys(), "matchLabelKeys");
    if constexpr (requires { term.mismatchlabelkeys(); }) {
        check(term.mismatchlabelkeys(), "mismatchLabelKeys");
        const std::set<std::string_view> others(term.mismatchlabelkeys().begin(),
                                                term.mismatchlabelkeys().end());
        for (int i = 0; i < term.matchlabelkeys_size(); ++i)
            if (others.contains(term.matchlabelkeys(i)))
                (at / "matchLabelKeys")[i].invalid(
                    term.matchlabelkeys(i), "exists in both matchLabelKeys and mismatchLabelKeys");
    }
}

void check_affinity_term(const core::PodAffinityTerm& term, const Place& at) {
    if (term.has_labelselector()) check_selector(term.labelselector(), at / "labelSelector");
    if (term.has_namespaceselector())
        check_selector(term.namespaceselector(), at / "namespaceSelector");
    for (const auto& name : term.namespaces())
        (at / "namespace").obeys(name, api::bad_dns1123_label);
    check_label_keys(term, at);
    if (term.topologykey().empty()) (at / "topologyKey").required("can not be empty");
    (at / "topologyKey").obeys(term.topologykey(), api::bad_qualified_name);
}

template <class Affinity>
void check_pod_affinity(const Affinity& affinity, const Place& at) {
    const Place required = at / "requiredDuringSchedulingIgnoredDuringExecution";
    const Place preferred = at / "preferredDuringSchedulingIgnoredDuringExecution";
    for (int i = 0; i < affinity.requiredduringschedulingignoredduringexecution_size(); ++i)
        check_affinity_term(affinity.requiredduringschedulingignoredduringexecution(i),
                            required[i]);
    for (int i = 0; i < affinity.preferredduringschedulingignoredduringexecution_size(); ++i) {
        const auto& wish = affinity.preferredduringschedulingignoredduringexecution(i);
        check_weight(wish.weight(), preferred[i]);
        check_affinity_term(wish.podaffinityterm(), preferred[i] / "podAffinityTerm");
    }
}

}  // namespace

void check_affinity(const core::Affinity& affinity, const Place& at) {
    if (affinity.has_nodeaffinity()) {
        const auto& node = affinity.nodeaffinity();
        const Place place = at / "nodeAffinity";
        if (node.has_requiredduringschedulingignoredduringexecution())
            check_node_selector(node.requiredduringschedulingignoredduringexecution(),
                                place / "requiredDuringSchedulingIgnoredDuringExecution");
        for (int i = 0; i < node.preferredduringschedulingignoredduringexecution_size(); ++i) {
            const auto& wish = node.preferredduringschedulingignoredduringexecution(i);
            const Place one = (place / "preferredDuringSchedulingIgnoredDuringExecution")[i];
            check_weight(wish.weight(), one);
            check_node_selector_term(wish.preference(), one / "preference", true);
        }
    }
    if (affinity.has_podaffinity()) check_pod_affinity(affinity.podaffinity(), at / "podAffinity");
    if (affinity.has_podantiaffinity())
        check_pod_affinity(affinity.podantiaffinity(), at / "podAntiAffinity");
}

void check_spread(const core::PodSpec& spec, const Place& at) {
    std::map<std::pair<std::string_view, std::string_view>, int> left;
    for (const auto& c : spec.topologyspreadconstraints())
        ++left[{c.topologykey(), c.whenunsatisfiable()}];
    for (int i = 0; i < spec.topologyspreadconstraints_size(); ++i) {
        const auto& c = spec.topologyspreadconstraints(i);
        const Place one = at[i];
        (one / "maxSkew").is_positive(c.maxskew());
        if (c.topologykey().empty()) (one / "topologyKey").required("can not be empty");
        (one / "whenUnsatisfiable")
            .is_one_of(c.whenunsatisfiable(), {"DoNotSchedule", "ScheduleAnyway"});
        // The last one of equal ones is no repetition.
        if (--left[{c.topologykey(), c.whenunsatisfiable()}] > 0)
            (one / "{topologyKey, whenUnsatisfiable}")
                .duplicate(fmt::format("{{{}, {}}}", c.topologykey(), c.whenunsatisfiable()));
        if (c.has_mindomains()) {
            (one / "minDomains").is_positive(c.mindomains());
            if (c.whenunsatisfiable() != "DoNotSchedule")
                (one / "minDomains")
                    .invalid_number(c.mindomains(),
                                    "can only use minDomains if whenUnsatisfiable=DoNotSchedule, "
                                    "not " +
                                        c.whenunsatisfiable());
        }
        if (c.has_nodeaffinitypolicy())
            (one / "nodeAffinityPolicy").is_one_of(c.nodeaffinitypolicy(), {"Honor", "Ignore"});
        if (c.has_nodetaintspolicy())
            (one / "nodeTaintsPolicy").is_one_of(c.nodetaintspolicy(), {"Honor", "Ignore"});
        if (c.has_labelselector()) {
            check_label_keys(c, one);
            check_selector(c.labelselector(), one / "labelSelector");
        } else if (!c.matchlabelkeys().empty()) {
            (one / "matchLabelKeys").forbidden(kNoSelector);
        }
    }
}

}  // namespace kinds
