#include "scheduler/extender_messages.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "net/http.h"

namespace scheduler {
namespace {

namespace json = boost::json;

// Null when there is none.
const json::value* member_of(const json::value& in, std::string_view name) {
    const auto* object = in.if_object();
    if (object == nullptr) return nullptr;
    if (const auto* exact = object->if_contains(name)) return exact;
    for (const auto& [key, value] : *object)
        if (net::equals_ignoring_case(key, name)) return &value;
    return nullptr;
}

std::string text_of(const json::value* value) {
    const auto* text = value == nullptr ? nullptr : value->if_string();
    return text == nullptr ? std::string() : std::string(*text);
}

std::int64_t number_of(const json::value* value) {
    if (value == nullptr || !value->is_number()) return 0;
    boost::system::error_code ignored;
    return value->to_number<std::int64_t>(ignored);
}

// None when it is no list.
const json::array& list_of(const json::value* value) {
    static const json::array kNone;
    const auto* list = value == nullptr ? nullptr : value->if_array();
    return list == nullptr ? kNone : *list;
}

std::map<std::string, std::string> reasons_of(const json::value* value) {
    std::map<std::string, std::string> out;
    if (const auto* all = value == nullptr ? nullptr : value->if_object())
        for (const auto& [node, why] : *all)
            out[std::string(node)] = text_of(&why);
    return out;
}

json::value victims_of(const Victims& victims, bool names_only) {
    json::array pods;
    for (const auto& pod : victims.pods) {
        if (names_only)
            pods.push_back(json::object{{"UID", pod->uid()}});
        else
            pods.push_back(api::to_value(*pod->pod));
    }
    return json::object{{"Pods", std::move(pods)}, {"NumPDBViolations", victims.broken_budgets}};
}

base::Result<PodInfoPtr> find_pod(const NodeInfo& node, const std::string& uid) {
    for (const auto& pod : node.pods())
        if (pod->uid() == uid) return pod;
    return base::internal_error(fmt::format(
        "extender chose the victim pod with UID {}, which is not on node {}", uid, node.name()));
}

}  // namespace

std::string ask_of_nodes(const api::core::Pod& pod, const std::vector<NodePtr>& nodes,
                         bool names_only) {
    json::array all;
    for (const auto& node : nodes) {
        if (names_only)
            all.push_back(json::value(node->metadata().name()));
        else
            all.push_back(api::to_value(*node));
    }
    json::object out{{"Pod", api::to_value(pod)}, {"Nodes", nullptr}, {"NodeNames", nullptr}};
    if (names_only)
        out["NodeNames"] = std::move(all);
    else
        out["Nodes"] = json::object{{"metadata", json::object()}, {"items", std::move(all)}};
    return api::json_text(out);
}

std::string ask_to_bind(const api::core::Pod& pod, const std::string& node) {
    const auto& m = pod.metadata();
    return api::json_text(json::object{{"PodName", m.name()},
                                       {"PodNamespace", m.namespace_()},
                                       {"PodUID", m.uid()},
                                       {"Node", node}});
}

std::string ask_to_preempt(const api::core::Pod& pod, const std::vector<Victims>& victims,
                           bool names_only) {
    json::object by_node;
    for (const auto& one : victims)
        by_node[one.node] = victims_of(one, names_only);
    json::object out{{"Pod", api::to_value(pod)},
                     {"NodeNameToVictims", nullptr},
                     {"NodeNameToMetaVictims", nullptr}};
    out[names_only ? "NodeNameToMetaVictims" : "NodeNameToVictims"] = std::move(by_node);
    return api::json_text(out);
}

base::Result<json::value> parse_response(std::string_view text, std::size_t request_bytes) {
    // An extender without a node cache returns the Nodes of the request.
    api::Budget budget;
    budget.extend({.elements = request_bytes / 4, .bytes = 8 * request_bytes});
    TRY(auto out, api::parse_json(text, budget));
    if (const auto error = text_of(member_of(out, "Error")); !error.empty())
        return base::internal_error(error);
    return out;
}

FilterAnswer read_filter_answer(const json::value& answer) {
    FilterAnswer out;
    for (const auto& name : list_of(member_of(answer, "NodeNames")))
        out.nodes.push_back(text_of(&name));
    if (const auto* nodes = member_of(answer, "Nodes"); nodes != nullptr && out.nodes.empty())
        for (const auto& node : list_of(member_of(*nodes, "items")))
            if (const auto* metadata = member_of(node, "metadata"))
                out.nodes.push_back(text_of(member_of(*metadata, "name")));
    out.refused = reasons_of(member_of(answer, "FailedNodes"));
    out.hopeless = reasons_of(member_of(answer, "FailedAndUnresolvableNodes"));
    return out;
}

std::map<std::string, std::int64_t> read_scores(const json::value& answer) {
    std::map<std::string, std::int64_t> out;
    for (const auto& one : list_of(&answer))
        out[text_of(member_of(one, "Host"))] += number_of(member_of(one, "Score"));
    return out;
}

base::Result<std::vector<Victims>> read_victims(const json::value& answer, const Cluster& cluster) {
    std::vector<Victims> out;
    const auto* all = member_of(answer, "NodeNameToMetaVictims");
    if (all == nullptr || !all->is_object()) return out;
    for (const auto& [name, victims] : all->get_object()) {
        const auto* node = cluster.node(name);
        if (node == nullptr)
            return base::internal_error(fmt::format(
                "extender returned victims for the unknown node {}", std::string(name)));
        Victims one{
            node->name(), {}, static_cast<int>(number_of(member_of(victims, "NumPDBViolations")))};
        for (const auto& pod : list_of(member_of(victims, "Pods"))) {
            TRY(auto found, find_pod(*node, text_of(member_of(pod, "UID"))));
            one.pods.push_back(std::move(found));
        }
        if (one.pods.empty())
            return base::internal_error("expected at least one victim pod on node " + one.node);
        out.push_back(std::move(one));
    }
    return out;
}

}  // namespace scheduler
