#include "api/node_affinity.h"

#include <algorithm>

#include "base/ascii.h"

namespace api {
namespace {

// `value` is null when the node has no such label.
bool matches(const core::NodeSelectorRequirement& requirement, const std::string* value) {
    const auto& values = requirement.values();
    const auto& op = requirement.operator_();
    const bool in =
        value != nullptr && std::find(values.begin(), values.end(), *value) != values.end();
    if (op == "In") return in;
    if (op == "NotIn") return !in;
    if (op == "Exists") return value != nullptr;
    if (op == "DoesNotExist") return value == nullptr;
    if ((op != "Gt" && op != "Lt") || value == nullptr || values.size() != 1) return false;
    const auto have = base::parse_number<std::int64_t>(*value);
    const auto bound = base::parse_number<std::int64_t>(values[0]);
    if (!have || !bound) return false;
    return op == "Gt" ? *have > *bound : *have < *bound;
}

}  // namespace

bool matches_node(const core::NodeSelectorTerm& term, const core::Node& node) {
    // A term that says nothing matches nothing.
    if (term.matchexpressions().empty() && term.matchfields().empty()) return false;
    const auto& labels = node.metadata().labels();
    for (const auto& requirement : term.matchexpressions()) {
        const auto it = labels.find(requirement.key());
        if (!matches(requirement, it == labels.end() ? nullptr : &it->second)) return false;
    }
    for (const auto& requirement : term.matchfields()) {
        const bool known = requirement.key() == "metadata.name";
        if (!matches(requirement, known ? &node.metadata().name() : nullptr)) return false;
    }
    return true;
}

bool matches_node(const core::NodeSelector& selector, const core::Node& node) {
    return std::ranges::any_of(selector.nodeselectorterms(),
                               [&](const auto& term) { return matches_node(term, node); });
}

bool wants_node(const core::PodSpec& pod, const core::Node& node) {
    const auto& labels = node.metadata().labels();
    for (const auto& [key, value] : pod.nodeselector()) {
        const auto it = labels.find(key);
        if (it == labels.end() || it->second != value) return false;
    }
    const auto& affinity = pod.affinity().nodeaffinity();
    return !affinity.has_requiredduringschedulingignoredduringexecution() ||
           matches_node(affinity.requiredduringschedulingignoredduringexecution(), node);
}

}  // namespace api
