#include "simulate/model/default_cluster.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "api/codec/json.h"
#include "api/kinds/kind.h"
#include "api/node_affinity.h"
#include "api/selector.h"
#include "scheduler/resources.h"
#include "simulate/hollow/hollow_objects.h"
#include "simulate/model/custom_workloads.h"
#include "simulate/model/nodes.h"

namespace simulate {
namespace {

using api::core::PodSpec;

constexpr const char* kOrigin = "the default cluster";
constexpr const char* kInvented = "The manifests refer to these, so the cluster gets them";
constexpr double kFewestNodesPerZone = 2;
constexpr double kMostNodesPerZone = 30;
// Of each node.
constexpr std::int64_t kMilliCpus = 32'000;
constexpr std::int64_t kMemoryBytes = std::int64_t{256} << 30;
constexpr std::int64_t kPods = 110;

std::int64_t integer_at(const json::value& value, std::string_view pointer) {
    const json::value& found = api::value_at(value, pointer);
    return found.is_int64() ? found.get_int64() : 0;
}

// Calls `visit(key, value)` for each field at any depth.
template <class Visit>
void each_field(const json::value& value, const Visit& visit) {
    if (const auto* items = value.if_array())
        for (const auto& item : *items)
            each_field(item, visit);
    if (const auto* fields = value.if_object())
        for (const auto& field : *fields) {
            visit(std::string(field.key()), field.value());
            each_field(field.value(), visit);
        }
}

// The same for the objects that create pods or volumes.
template <class Visit>
void each_field_of_workloads(const Input& input, const Visit& visit) {
    for (const InputObject& object : input.objects)
        if (const auto* kind =
                api::find_kind(api::string_at(object.value, "/apiVersion"), object.kind());
            kind != nullptr && (is_modeled(*kind) || kind->kind == "CronJob"))
            each_field(object.value, visit);
}

// Those that selectors and topologies name, and more if they are fewer than three.
std::vector<std::string> zones_for(const Input& input) {
    std::set<std::string> out;
    each_field_of_workloads(input, [&](const std::string& key, const json::value& value) {
        if (key == "nodeSelector")
            each_field(value, [&](const std::string& label, const json::value& zone) {
                if (is_zone_label(label)) out.insert(api::string_at(zone, ""));
            });
        if (!value.is_array()) return;
        for (const auto& rule : value.get_array())
            for (int i = 0; is_zone_label(api::string_at(rule, "/key")); ++i) {
                const std::string zone = api::string_at(rule, fmt::format("/values/{}", i));
                if (zone.empty()) break;
                out.insert(zone);
            }
    });
    out.erase("");
    for (const char* name : {"a", "b", "c"})
        if (out.size() < 3) out.insert(name);
    return {out.begin(), out.end()};
}

// Nullopt if it has none. The loader reports an invalid one.
std::optional<PodSpec> pod_spec_of(const InputObject& object) {
    const char* pointer = object.kind() == "Pod"       ? "/spec"
                          : object.kind() == "CronJob" ? "/spec/jobTemplate/spec/template/spec"
                                                       : "/spec/template/spec";
    boost::system::error_code ec;
    const auto* spec = object.value.find_pointer(pointer, ec);
    PodSpec out;
    if (object.is_custom() || spec == nullptr || !api::from_value(*spec, &out)) return std::nullopt;
    return out;
}

// The labels over which its required rules spread or gather pods.
std::set<std::string> topology_keys(const PodSpec& pod) {
    std::set<std::string> out;
    for (const auto& rule : pod.topologyspreadconstraints())
        if (rule.whenunsatisfiable() == "DoNotSchedule") out.insert(rule.topologykey());
    const auto add = [&](const auto& affinity) {
        for (const auto& term : affinity.requiredduringschedulingignoredduringexecution())
            out.insert(term.topologykey());
    };
    add(pod.affinity().podaffinity());
    add(pod.affinity().podantiaffinity());
    for (const auto& container : pod.containers())
        for (const auto& port : container.ports())
            if (port.hostport() != 0 || pod.hostnetwork()) out.insert(kHostLabel);
    out.erase("");
    return out;
}

// 0.25 if four such pods fit on a node, and 0 if none does.
double share_of_node(const PodSpec& spec) {
    Pod pod;
    *pod.mutable_spec() = spec;
    kinds::set_defaults(api::resource_of<Pod>(), &pod);
    const auto requests = scheduler::requests_of(pod);
    using scheduler::Amount;
    const auto fit = std::min<Amount>({kPods, kMilliCpus / std::max<Amount>(requests.milli_cpu, 1),
                                       kMemoryBytes / std::max<Amount>(requests.memory, 1)});
    return fit == 0 ? 0 : 1.0 / static_cast<double>(fit);
}

class PoolPlan {
  public:
    explicit PoolPlan(std::vector<std::string> zones) : zones_(std::move(zones)) {}

    // Adds the labels that the pod needs, unless it or an earlier one would then fit on no node.
    bool take(const std::string& id, const PodSpec& pod, std::int64_t replicas) {
        api::Labels required;
        label_as_required(pod, &required);
        const auto keys = topology_keys(pod);
        api::Labels labels = labels_;
        if (!suits(labels, pod))
            for (const auto& [key, value] : required)
                labels[key] = value;
        for (const std::string& key : keys)
            labels.insert({key, key.ends_with("/region") ? "default" : kOwnName});
        labels.erase(kHostLabel);
        const auto fits = [&](const PodSpec& one) { return suits(labels, one); };
        if (!fits(pod) || !std::ranges::all_of(pods_, fits)) return false;
        labels_ = std::move(labels);
        pods_.push_back(pod);
        const auto pods = static_cast<double>(std::max<std::int64_t>(replicas, 1));
        filled_nodes_ += pods * share_of_node(pod);
        if (!std::ranges::all_of(keys, is_zone_label)) apart_nodes_ = std::max(apart_nodes_, pods);
        const auto& avoids = pod.affinity().podantiaffinity();
        for (const auto& term : avoids.requiredduringschedulingignoredduringexecution())
            if (const auto selector = api::LabelSelector::from(term.labelselector());
                selector && !is_zone_label(term.topologykey()))
                apart_nodes_ = std::max(apart_nodes_, avoiding_[selector->to_string()] += pods);
        if (replicas > 1 && std::ranges::none_of(keys, is_zone_label)) unspread_.push_back(id);
        return true;
    }

    NodePool pool(const std::string& name, Caveats* caveats) const {
        // All pods fit into one zone, or else its size would spread them over several. DaemonSets
        // and small pods may take so much of each node that only half as many large ones fit.
        const double needed = std::ceil(std::max(2 * filled_nodes_, apart_nodes_));
        const double per_zone = std::clamp(needed, kFewestNodesPerZone, kMostNodesPerZone);
        for (const std::string& id : unspread_)
            if (needed > per_zone) caveats->doubt(Doubt::kNodes, id, id);
        NodePool out{.origin = kOrigin,
                     .name = name,
                     .count = zones_.size() * static_cast<std::size_t>(per_zone),
                     .zones = zones_,
                     .capacity = {{"cpu", kMilliCpus / 1000}, {"memory", kMemoryBytes}}};
        const api::Labels usual = usual_labels();
        for (const auto& [key, value] : std::map(labels_.begin(), labels_.end())) {
            if (usual.contains(key) && usual.at(key) == value) continue;
            out.labels[key] = is_zone_label(key) ? zones_[0] : value;
            if (key != kZoneLabel) caveats->note(kInvented, "the node label " + key);
        }
        for (const PodSpec& pod : pods_)
            for (const auto* containers : {&pod.initcontainers(), &pod.containers()})
                for (const auto& container : *containers)
                    for (const auto& [resource, amount] : container.resources().limits()) {
                        const bool is_pages = resource.starts_with("hugepages-");
                        if (!is_pages && resource.find('/') == std::string::npos) continue;
                        out.capacity[resource] = is_pages ? "64Gi" : "1000";
                        caveats->note(kInvented, "the resource " + resource);
                    }
        return out;
    }

  private:
    static api::Labels usual_labels() {
        api::Labels out = tools::hollow_node("").metadata().labels();
        out.erase("type");
        out.erase(kHostLabel);
        return out;
    }

    bool suits(const api::Labels& labels, const PodSpec& pod) const {
        Node node;
        auto& own = *node.mutable_metadata()->mutable_labels() = labels;
        name_node("node", &node);
        return std::ranges::any_of(zones_, [&](const std::string& zone) {
            own[kZoneLabel] = zone;
            for (auto& [key, value] : own)
                if (is_zone_label(key)) value = zone;
            return api::wants_node(pod, node);
        });
    }

    std::vector<std::string> zones_;
    api::Labels labels_ = usual_labels();
    std::vector<PodSpec> pods_;
    double filled_nodes_ = 0;                 // by the requests of all pods
    double apart_nodes_ = 0;                  // for the most pods that avoid each other's nodes
    std::map<std::string, double> avoiding_;  // pods, by the selector of their anti-affinity
    std::vector<std::string> unspread_;       // replicated workloads without a rule for zones
};

json::object class_of_kind(const std::string& kind, const std::string& name) {
    json::object out{{"kind", kind}, {"metadata", json::object{{"name", name}}}};
    if (kind == "PriorityClass")
        out.insert({{"apiVersion", "scheduling.k8s.io/v1"}, {"value", 0}});
    else if (kind == "RuntimeClass")
        out.insert({{"apiVersion", "node.k8s.io/v1"}, {"handler", "unknown"}});
    else
        out.insert({{"apiVersion", "storage.k8s.io/v1"},
                    {"provisioner", "zonal.coxswain.io"},
                    {"volumeBindingMode", "WaitForFirstConsumer"}});
    return out;
}

base::Status add_default_storage_class(Input* input) {
    constexpr const char* kPointer =
        "/metadata/annotations/storageclass.kubernetes.io~1is-default-class";
    for (const InputObject& object : input->objects)
        if (object.kind() == "StorageClass" && api::string_at(object.value, kPointer) == "true")
            return {};
    json::value storage = class_of_kind("StorageClass", "default.coxswain.io");
    storage.at("metadata").as_object()["annotations"] =
        json::object{{"storageclass.kubernetes.io/is-default-class", "true"}};
    return input->add(std::move(storage), kOrigin);
}

}  // namespace

base::Result<std::vector<NodePool>> make_default_cluster(Input* input) {
    const PoolPlan empty(zones_for(*input));
    std::vector plans{empty};
    for (const InputObject& object : input->objects) {
        const auto pod = pod_spec_of(object);
        if (!pod) continue;
        const auto takes = [&](PoolPlan& plan) {
            return plan.take(object.id(), *pod, integer_at(object.value, "/spec/replicas"));
        };
        if (PoolPlan more = empty; std::ranges::none_of(plans, takes) && takes(more))
            plans.push_back(std::move(more));
    }
    std::vector<NodePool> out(plans.size());
    for (std::size_t i = 0; i < out.size(); ++i)
        out[i] = plans[i].pool(i == 0 ? "default" : fmt::format("extra{}", i), &input->caveats);
    TRY_VOID(add_default_storage_class(input));
    return out;
}

base::Status add_missing_classes(Input* input) {
    static const std::map<std::string, std::string> kKinds{
        {"storageClassName", "StorageClass"},
        {"volume.beta.kubernetes.io/storage-class", "StorageClass"},
        {"priorityClassName", "PriorityClass"},
        {"runtimeClassName", "RuntimeClass"}};
    std::set<std::pair<std::string, std::string>> missing;
    each_field_of_workloads(*input, [&](const std::string& key, const json::value& value) {
        if (kKinds.contains(key) && !api::string_at(value, "").empty())
            missing.emplace(kKinds.at(key), api::string_at(value, ""));
    });
    for (const InputObject& object : input->objects)
        missing.erase({object.kind(), object.name()});
    for (const auto& [kind, name] : missing) {
        if (kind == "PriorityClass" && name.starts_with("system-")) continue;
        input->caveats.note(kInvented, kind + " " + name);
        TRY_VOID(input->add(class_of_kind(kind, name), kOrigin));
    }
    return {};
}

void scale_to_minimum(Input* input) {
    std::map<std::string, std::int64_t> minimums;
    for (const InputObject& object : input->objects)
        if (!api::string_at(object.value, "/spec/scaleTargetRef/name").empty())
            minimums[scale_target_of(object)] =
                std::max({integer_at(object.value, "/spec/minReplicas"),
                          integer_at(object.value, "/spec/minReplicaCount"), std::int64_t{1}});
    for (InputObject& object : input->objects) {
        auto* spec = object.value.as_object().if_contains("spec");
        if (!minimums.contains(object.id()) || spec == nullptr || !spec->is_object()) continue;
        // Zero replicas turn an HPA off, and the loader reports an invalid count.
        if (auto& replicas = spec->get_object()["replicas"];
            replicas.is_null() || integer_at(replicas, "") > 0) {
            replicas = minimums.at(object.id());
            input->caveats.note("These run with the fewest replicas that their autoscaler allows",
                                object.id());
        }
    }
}

}  // namespace simulate
