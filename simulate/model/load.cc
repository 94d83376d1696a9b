#include "simulate/model/load.h"

#include <fmt/format.h>

#include "api/codec/scalars.h"
#include "api/util.h"
#include "controllers/pod_util.h"
#include "simulate/hollow/hollow_usage.h"

namespace simulate {

HpaPtr hpa_of(const std::string& workload, const Objects& objects) {
    for (const HpaPtr& hpa : objects.all<api::autoscalingv2::HorizontalPodAutoscaler>())
        if (const auto& target = hpa->spec().scaletargetref();
            target.kind() + " " + api::key_of(hpa->metadata().namespace_(), target.name()) ==
            workload)
            return hpa;
    return nullptr;
}

base::Status Load::set(const std::string& workload, WorkloadLoad load, Caveats* caveats) {
    const HpaPtr hpa = hpa_of(workload, mirror_.objects());
    if (hpa == nullptr) return base::invalid_argument(workload + " has no HPA to follow its load");
    if (const HpaPtr dumped = hpa_of(workload, dump_.objects); dumped != nullptr && load.factor)
        for (const auto& metric : dumped->status().currentmetrics())
            if (const auto& current = metric.resource().current(); current.has_averagevalue())
                load.totals[metric.resource().name()] =
                    api::Quantity::from(current.averagevalue()).as_double() *
                    dumped->status().currentreplicas() * *load.factor;
    if (load.totals.empty())
        return base::invalid_argument(id_of(*hpa) +
                                      " has no current CPU or memory use; set cpu or memory");
    auto& totals = totals_[workload];
    totals.swap(load.totals);
    totals.merge(load.totals);
    const auto lacks_request = [&](const api::autoscalingv2::ResourceMetricSource& metric) {
        for (const auto& [key, pod] : mirror_.pods_of(workload))
            for (const auto& container : pod->spec().containers())
                if (!container.resources().requests().contains(metric.name()))
                    return metric.target().type() == "Utilization";
        return false;
    };
    for (const auto& metric : hpa->spec().metrics())
        if (!totals.contains(metric.resource().name()) || lacks_request(metric.resource()))
            caveats->doubt(Doubt::kMetrics, api::key_of(*hpa));
    return {};
}

json::value Load::metrics(const std::string& namespace_name, const api::LabelSelector& pods) const {
    std::vector<const Pod*> running;
    mirror_.objects().each_in<Pod>(namespace_name, [&](const Pod& pod) {
        if (pods.matches(pod.metadata().labels()) && controllers::is_ready(pod) &&
            !api::is_deleting(pod))
            running.push_back(&pod);
    });
    std::string now;
    api::codec::append_rfc3339(&now, {api::to_time(api::wall_now()).seconds(), 0}, false);
    json::array items;
    for (const Pod* pod : running) {
        json::object usage;
        for (const auto& [resource, annotation] :
             {std::pair("cpu", tools::kUsedCpu), std::pair("memory", tools::kUsedMemory)})
            if (const auto used = api::annotation(*pod, annotation); !used.empty())
                usage[resource] = used;
        const auto shares = static_cast<double>(running.size() * pod->spec().containers_size());
        if (const auto it = totals_.find(workload_of(*pod)); it != totals_.end())
            for (const auto& [resource, total] : it->second)
                usage[resource] = fmt::format("{:.3f}", total / shares);
        if (usage.empty()) continue;
        json::array containers;
        for (const auto& container : pod->spec().containers())
            containers.push_back({{"name", container.name()}, {"usage", usage}});
        items.push_back({{"metadata", json::object{{"name", pod->metadata().name()}}},
                         {"timestamp", now},
                         {"window", "15s"},
                         {"containers", std::move(containers)}});
    }
    return json::object{{"items", std::move(items)}};
}

}  // namespace simulate
