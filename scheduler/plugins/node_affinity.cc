// NodeAffinity: spec.nodeSelector and the pod's node affinity, required and preferred, and what the
// profile adds to them.

#include <fmt/format.h>

#include <algorithm>
#include <boost/lexical_cast/try_lexical_convert.hpp>

#include "api/node_affinity.h"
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
    explicit NodeAffinity(api::core::NodeAffinity added) : added_(std::move(added)) {}

    std::string_view name() const override { return "NodeAffinity"; }
    int default_weight() const override { return 2; }
    unsigned wakes_on() const override { return Change::kNodeAdded | Change::kNodeChanged; }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        return check(pod, change.node->node()).fits();
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster&) const override {
        const auto& spec = pod.pod->spec();
        if (spec.nodeselector().empty() && !spec.affinity().has_nodeaffinity() &&
            !added_.has_requiredduringschedulingignoredduringexecution())
            return {};
        FilterSetup out(
            filter_by([this, &pod](const NodeInfo& node) { return check(pod, node.node()); }));
        out.only = named_by(spec);
        if (out.only && out.only->empty()) return Verdict::never("pod affinity terms conflict");
        return out;
    }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster&,
                                       const Nodes&) const override {
        const auto& own = pod.pod->spec().affinity().nodeaffinity();
        if (own.preferredduringschedulingignoredduringexecution().empty() &&
            added_.preferredduringschedulingignoredduringexecution().empty())
            return nullptr;
        const auto sum = [this, &own](const NodeInfo& node) {
            return sum_of_matches(own, node.node()) + sum_of_matches(added_, node.node());
        };
        return score_by(sum, Scale::kGreatestIsBest);
    }

  private:
    Verdict check(const PodInfo& pod, const api::core::Node& node) const {
        if (added_.has_requiredduringschedulingignoredduringexecution() &&
            !api::matches_node(added_.requiredduringschedulingignoredduringexecution(), node))
            return Verdict::never("node(s) didn't match scheduler-enforced node affinity");
        if (api::wants_node(pod.pod->spec(), node)) return {};
        return Verdict::never("node(s) didn't match Pod's node affinity/selector");
    }

    api::core::NodeAffinity added_;
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_node_affinity(std::string_view arguments) {
    TRY(auto args, read_arguments<file::NodeAffinityArgs>(arguments, "NodeAffinityArgs"));
    TRY_VOID(validate_added_affinity(args.addedaffinity()));
    return std::make_shared<NodeAffinity>(std::move(*args.mutable_addedaffinity()));
}

}  // namespace scheduler
