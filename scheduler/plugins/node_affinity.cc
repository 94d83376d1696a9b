// NodeAffinity: spec.nodeSelector and the pod's node affinity, required and preferred, and what the
// profile adds to them.

#include <fmt/format.h>

#include <algorithm>
#include <boost/lexical_cast/try_lexical_convert.hpp>

#include "api/node_affinity.h"
#include "api/util.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

using Names = std::set<std::string>;

// The nodes that the term names; nothing: it names none.
std::optional<Names> named_by(const api::core::NodeSelectorTerm& term) {
    std::optional<Names> out;
    for (const auto& field : term.matchfields()) {
        if (field.key() != "metadata.name" || field.operator_() != "In") continue;
        const Names names(field.values().begin(), field.values().end());
        if (!out) {
            out = names;
            continue;
        }
        std::erase_if(*out, [&](const std::string& name) { return !names.contains(name); });
    }
    return out;
}

// Daemons' pods name their node: there is no need to look at others.
std::optional<Names> named_by(const api::core::PodSpec& pod) {
    const auto& terms = pod.affinity()
                            .nodeaffinity()
                            .requiredduringschedulingignoredduringexecution()
                            .nodeselectorterms();
    if (terms.empty()) return {};
    Names out;
    for (const auto& term : terms) {
        auto names = named_by(term);
        if (!names) return {};
        out.merge(*names);
    }
    return out;
}

std::int64_t sum_of_matches(const api::core::NodeAffinity& affinity, const api::core::Node& node) {
    std::int64_t sum = 0;
    for (const auto& term : affinity.preferredduringschedulingignoredduringexecution())
        if (term.weight() != 0 && api::matches_node(term.preference(), node)) sum += term.weight();
    return sum;
}

// A term that is invalid would match no node, without a hint why.
base::Status validate_term(const api::core::NodeSelectorTerm& term, const std::string& path) {
    const auto invalid = [&](const char* list, int index, const char* why) {
        return base::invalid_argument(fmt::format("{}.{}[{}].{}", path, list, index, why));
    };
    for (int i = 0; i < term.matchexpressions_size(); ++i) {
        const auto& op = term.matchexpressions(i).operator_();
        const auto& values = term.matchexpressions(i).values();
        std::int64_t number = 0;
        const char* why = nullptr;
        if (op == "In" || op == "NotIn") {
            if (values.empty()) why = "values: must not be empty for In and NotIn";
        } else if (op == "Exists" || op == "DoesNotExist") {
            if (!values.empty()) why = "values: must be empty for Exists and DoesNotExist";
        } else if (op == "Gt" || op == "Lt") {
            if (values.size() != 1 || !boost::conversion::try_lexical_convert(values[0], number))
                why = "values: must be one integer for Gt and Lt";
        } else {
            why = "operator: must be In, NotIn, Exists, DoesNotExist, Gt or Lt";
        }
        if (why != nullptr) return invalid("matchExpressions", i, why);
    }
    for (int i = 0; i < term.matchfields_size(); ++i) {
        const auto& field = term.matchfields(i);
        if (field.operator_() != "In" && field.operator_() != "NotIn")
            return invalid("matchFields", i, "operator: must be In or NotIn");
        if (field.values_size() != 1)
            return invalid("matchFields", i, "values: must have one element");
    }
    return {};
}

base::Status validate_added_affinity(const api::core::NodeAffinity& affinity) {
    const auto& required = affinity.requiredduringschedulingignoredduringexecution();
    for (int i = 0; i < required.nodeselectorterms_size(); ++i)
        TRY_VOID(validate_term(
            required.nodeselectorterms(i),
            fmt::format("addedAffinity.requiredDuringSchedulingIgnoredDuringExecution."
                        "nodeSelectorTerms[{}]",
                        i)));
    const auto& preferred = affinity.preferredduringschedulingignoredduringexecution();
    for (int i = 0; i < preferred.size(); ++i)
        TRY_VOID(validate_term(
            preferred[i].preference(),
            fmt::format(
                "addedAffinity.preferredDuringSchedulingIgnoredDuringExecution[{}].preference",
                i)));
    return {};
}

class NodeAffinity final : public FilterPlugin, public ScorePlugin {
  public:
    explicit NodeAffinity(api::core::NodeAffinity added)
        : added_(std::move(added)), added_id_(api::stable_bytes(added_)) {}

    std::string_view name() const override { return "NodeAffinity"; }
    int default_weight() const override { return 2; }
    unsigned wakes_on() const override { return Change::kNodeAdded | Change::kNodeChanged; }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        const auto& node = change.node->node();
        return matches_added(node) && api::wants_node(pod.pod->spec(), node);
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        const auto& spec = pod.pod->spec();
        const RequiredNodeAffinity own(pod, cluster);
        const auto added = added_.has_requiredduringschedulingignoredduringexecution()
                               ? cluster.memo("added " + added_id_)
                               : nullptr;
        if (own.matches_all_nodes() && added == nullptr) return {};
        FilterSetup out(filter_by([this, own, added](const NodeInfo& node) {
            static const Verdict kNotAdded =
                Verdict::never("node(s) didn't match scheduler-enforced node affinity");
            static const Verdict kNotOwn =
                Verdict::never("node(s) didn't match Pod's node affinity/selector");
            const auto compute = [this](const auto& one) { return matches_added(one) ? 1 : 0; };
            if (added != nullptr && added->get(node, compute) == 0) return kNotAdded;
            return own.matches(node) ? Verdict() : kNotOwn;
        }));
        out.only = named_by(spec);
        if (out.only && out.only->empty()) return Verdict::never("pod affinity terms conflict");
        return out;
    }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                       const Nodes&) const override {
        const auto& own = pod.pod->spec().affinity().nodeaffinity();
        if (own.preferredduringschedulingignoredduringexecution().empty() &&
            added_.preferredduringschedulingignoredduringexecution().empty())
            return nullptr;
        const auto memo = cluster.memo(
            fmt::format("preferred {} {}{}", added_id_.size(), added_id_, api::stable_bytes(own)));
        const auto sum = [this, &own, memo](const NodeInfo& node) {
            return memo->get(node, [&](const api::core::Node& one) {
                return sum_of_matches(own, one) + sum_of_matches(added_, one);
            });
        };
        return score_by(sum, Scale::kGreatestIsBest);
    }

  private:
    bool matches_added(const api::core::Node& node) const {
        return !added_.has_requiredduringschedulingignoredduringexecution() ||
               api::matches_node(added_.requiredduringschedulingignoredduringexecution(), node);
    }

    api::core::NodeAffinity added_;
    std::string added_id_;
};

}  // namespace

RequiredNodeAffinity::RequiredNodeAffinity(const PodInfo& pod, const Cluster& cluster)
    : pod_(pod.pod->spec()) {
    const auto& affinity = pod_.affinity().nodeaffinity();
    const bool has_terms = affinity.has_requiredduringschedulingignoredduringexecution();
    if (pod_.nodeselector().empty() && !has_terms) return;
    api::core::PodSpec required;
    *required.mutable_nodeselector() = pod_.nodeselector();
    if (has_terms) *required.mutable_affinity()->mutable_nodeaffinity() = affinity;
    memo_ = cluster.memo("required " + api::stable_bytes(required));
}

bool RequiredNodeAffinity::matches(const NodeInfo& node) const {
    const auto compute = [this](const auto& one) { return api::wants_node(pod_, one) ? 1 : 0; };
    return memo_ == nullptr || memo_->get(node, compute) != 0;
}

base::Result<std::shared_ptr<const Plugin>> make_node_affinity(std::string_view arguments) {
    TRY(auto args, read_arguments<file::NodeAffinityArgs>(arguments, "NodeAffinityArgs"));
    TRY_VOID(validate_added_affinity(args.addedaffinity()));
    return std::make_shared<NodeAffinity>(std::move(*args.mutable_addedaffinity()));
}

}  // namespace scheduler
