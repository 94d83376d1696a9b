// Nodes.

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/field_errors.h"
#include "api/names.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/kinds/addresses.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/amounts.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/core.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;
using core::Node;
using Amounts = google::protobuf::Map<std::string, Amount>;

namespace {

void check_taint(const core::Taint& taint, const Place& at) {
    (at / "key").obeys(taint.key(), api::bad_qualified_name);
    (at / "value").obeys(taint.value(), api::bad_label_value);
    (at / "effect").needs_one_of(taint.effect(), {"NoSchedule", "PreferNoSchedule", "NoExecute"});
}

template <class Taints>
void check_taints(const Taints& taints, const Place& at) {
    std::set<std::pair<std::string_view, std::string_view>> seen;
    for (int i = 0; i < taints.size(); ++i) {
        check_taint(taints[i], at[i]);
        if (!seen.emplace(taints[i].key(), taints[i].effect()).second)
            api::add_error(at.errors(),
                           {api::FieldError::Type::kDuplicate, at[i].path(), go_json(taints[i]),
                            "taints must be unique by key and effect pair"});
    }
}

void check_annotations(const api::Labels& annotations, const Place& at) {
    for (const char* key : {"scheduler.alpha.kubernetes.io/taints",
                            "scheduler.alpha.kubernetes.io/preferAvoidPods"}) {
        const auto found = annotations.find(key);
        if (found == annotations.end() || found->second.empty()) continue;
        if (const auto value = api::parse_json(found->second, api::Budget()); !value)
            (std::string_view(key).ends_with("AvoidPods") ? at / "AvoidPods" : at)
                .invalid(key, value.error().message);
    }
}

void check_amounts(const Amounts& amounts, const Place& at) {
    for (const auto name : names_of(amounts))
        check_amount(name, amounts.at(std::string(name)), at / name);
}

void check_features(const core::NodeStatus& status, const Place& at) {
    static const re2::RE2 kName(R"([A-Z][a-zA-Z0-9]*(/[a-zA-Z][a-zA-Z0-9]*)*)");
    constexpr std::size_t kLongest = 253;
    const auto& all = status.declaredfeatures();
    for (int i = 0; i < all.size(); ++i) {
        if (all[i].size() > kLongest)
            at[i].invalid(all[i], fmt::format("invalid feature name \"{}\": must be no more than "
                                              "253 characters",
                                              all[i]));
        else if (!re2::RE2::FullMatch(all[i], kName))
            at[i].invalid(all[i],
                          fmt::format("invalid feature name \"{}\": must start with an "
                                      "UpperCamelCase segment, with subsequent segments separated "
                                      "by '/' (e.g., MyFeature or MyFeature/mySubFeature), and "
                                      "contain only alphanumeric characters and slashes",
                                      all[i]));
        if (i == 0) continue;
        if (all[i] == all[i - 1])
            at[i].duplicate(all[i]);
        else if (all[i] < all[i - 1])
            at[i].invalid(all[i], "list must be sorted alphabetically");
    }
}

void check_status(const core::NodeStatus& status, const Place& at) {
    check_amounts(status.capacity(), at / "capacity");
    check_amounts(status.allocatable(), at / "allocatable");
    check_features(status, at / "declaredFeatures");
}

void check_networks(const core::NodeSpec& spec, const Place& at) {
    const auto& all = spec.podcidrs();
    for (int i = 0; i < all.size(); ++i)
        at[i].obeys(all[i], bad_legacy_cidr);
    const auto of_v6 = std::ranges::count_if(all, is_ipv6);
    if (of_v6 > 1 || all.size() - of_v6 > 1)
        at.invalid_json(api::json_text(api::to_value(spec).at("podCIDRs")),
                        "may specify no more than one CIDR for each IP family");
}

void check_node(const Node& node, const Place& at) {
    const Place meta = at / "metadata";
    check_annotations(node.metadata().annotations(), meta / "annotations");
    check_taints(node.spec().taints(), meta / "taints");
    check_status(node.status(), at / "status");
    check_networks(node.spec(), at / "spec" / "podCIDRs");
}

void check_new_node(const Node& node, const Place& at) {
    const auto& swap = node.status().nodeinfo().swap();
    if (swap.has_capacity())
        (at / "metadata" / "nodeSwapStatus" / "capacity").is_positive(swap.capacity());
}

void check_addresses(const core::NodeStatus& status, const Place& at) {
    std::set<std::pair<std::string_view, std::string_view>> seen;
    for (int i = 0; i < status.addresses_size(); ++i) {
        const auto& address = status.addresses(i);
        if (!seen.emplace(address.type(), address.address()).second)
            at[i].duplicate_json(go_json(address));
    }
}

void check_node_update(const Node& now, const Node& old, const Place& at) {
    check_addresses(now.status(), at / "status" / "addresses");
    const Place spec = at / "spec";
    const auto& had = old.spec().podcidrs();
    const auto& has = now.spec().podcidrs();
    if (!had.empty() && !std::ranges::equal(had, has))
        (spec / "podCIDRs")
            .forbidden("node updates may not change podCIDR except from \"\" to valid");
    const std::string& provider = old.spec().providerid();
    if (!provider.empty() && now.spec().providerid() != provider)
        (spec / "providerID")
            .invalid_json("null", now.spec().providerid().empty()
                                      ? "field cannot be cleared once set"
                                      : "field cannot be modified once set");
    if (now.spec().externalid() != old.spec().externalid())
        (spec / "externalID").forbidden("may not be updated");
}

void check_node_status(const Node& now, const Node& old, const Place& at) {
    check_annotations(changed_annotations(now.metadata(), old.metadata()),
                      at / "metadata" / "annotations");
    check_status(now.status(), at / "status");
    check_addresses(now.status(), at / "status" / "addresses");
}

// --- what the server fills in

// podCIDR is the first of podCIDRs.
void match_networks(core::NodeSpec* spec) {
    if (!spec->podcidr().empty() &&
        (spec->podcidrs().empty() || spec->podcidrs(0) != spec->podcidr())) {
        spec->clear_podcidrs();
        spec->add_podcidrs(spec->podcidr());
    }
    if (spec->podcidr().empty() && !spec->podcidrs().empty()) spec->set_podcidr(spec->podcidrs(0));
}

// Kubelets take no configuration from here any more.
void prepare_node(Node* node) {
    node->mutable_spec()->clear_configsource();
    if (node->has_status()) node->mutable_status()->clear_config();
}

void prepare_node_update(Node* node, const Node& old, std::string_view subresource) {
    if (node->status().has_config() && !old.status().has_config())
        node->mutable_status()->clear_config();
    if (!subresource.empty()) return;
    if (!old.spec().has_configsource()) node->mutable_spec()->clear_configsource();
}

Warnings node_warnings(const Node& node, const Node* /*old*/) {
    Warnings out;
    if (node.spec().has_configsource())
        out.emplace_back("spec.configSource: the feature is removed");
    if (!node.spec().externalid().empty())
        out.emplace_back("spec.externalID: this field is deprecated, and is unused by Kubernetes");
    for (int i = 0; i < node.spec().podcidrs_size(); ++i)
        warn_of_cidr(node.spec().podcidrs(i), fmt::format("spec.podCIDRs[{}]", i), &out);
    return out;
}

Cells node_cells(const api::core::Node& node, const CellContext& c) {
    std::string status = "Unknown";
    for (const auto& condition : node.status().conditions())
        if (condition.type() == "Ready")
            status = condition.status() == "True" ? "Ready" : "NotReady";
    if (node.spec().unschedulable()) status += ",SchedulingDisabled";
    std::set<std::string> roles;
    constexpr std::string_view kRole = "node-role.kubernetes.io/";
    for (const auto& [key, value] : node.metadata().labels()) {
        if (key.starts_with(kRole) && key.size() > kRole.size())
            roles.insert(key.substr(kRole.size()));
        if (key == "kubernetes.io/role" && !value.empty()) roles.insert(value);
    }
    auto address = [&](std::string_view type) {
        for (const auto& a : node.status().addresses())
            if (a.type() == type) return a.address();
        return std::string("<none>");
    };
    auto unknown = [](const std::string& t) { return or_else(t, "<unknown>"); };
    const auto& info = node.status().nodeinfo();
    return {node.metadata().name(),        status,
            or_none(joined(roles)),        age_of(node, c),
            info.kubeletversion(),         address("InternalIP"),
            address("ExternalIP"),         unknown(info.osimage()),
            unknown(info.kernelversion()), unknown(info.containerruntimeversion())};
}

void complete_status(api::core::NodeStatus* status) {
    if (status->allocatable().empty() && !status->capacity().empty())
        *status->mutable_allocatable() = status->capacity();
}

}  // namespace

BuiltIn node_rules() {
    return {.facts = {.keep_status_on_create = true},
            .prepare = typed<prepare_node>,
            .prepare_update = typed<prepare_node_update>,
            .check = typed<check_node>,
            .check_new = typed<check_new_node>,
            .check_update = typed<check_node_update>,
            .check_status = typed<check_node_status>,
            .warnings = typed<node_warnings>,
            .defaults = {.completions = {{"core.v1.NodeSpec", typed<match_networks>},
                                         {"core.v1.NodeStatus", typed<complete_status>}}},
            .cells = typed<node_cells>};
}

}  // namespace kinds
