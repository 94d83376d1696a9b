#include "api/pod.h"

#include <algorithm>
#include <string_view>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"

namespace api {
namespace {

using ResourceList = google::protobuf::Map<std::string, resource::Quantity>;

enum class ResourceField { kRequests, kLimits };

const ResourceList& list_of(const core::ResourceRequirements& resources, ResourceField field) {
    return field == ResourceField::kRequests ? resources.requests() : resources.limits();
}

ResourceTotals to_totals(const ResourceList& list) {
    ResourceTotals out;
    for (const auto& [name, amount] : list)
        out.emplace(name, Quantity::from(amount));
    return out;
}

void add_totals(ResourceTotals* sum, const ResourceTotals& more) {
    for (const auto& [name, amount] : more)
        (*sum)[name] += amount;
}

void raise_totals(ResourceTotals* peak, const ResourceTotals& other) {
    for (const auto& [name, amount] : other)
        if (const auto [it, added] = peak->emplace(name, amount); !added && it->second < amount)
            it->second = amount;
}

// `totals_of` maps a container to its ResourceTotals.
template <class TotalsOf>
ResourceTotals aggregate_containers(const core::PodSpec& pod, const TotalsOf& totals_of) {
    ResourceTotals running;
    ResourceTotals init_peak;
    for (const auto& container : pod.initcontainers()) {
        ResourceTotals own = totals_of(container);
        if (container.restartpolicy() == "Always") {
            add_totals(&running, own);
            continue;
        }
        // Of the other resources, the sidecars need at least as much later on.
        for (auto& [name, amount] : own)
            if (const auto it = running.find(name); it != running.end()) amount += it->second;
        raise_totals(&init_peak, own);
    }
    for (const auto& container : pod.containers())
        add_totals(&running, totals_of(container));
    raise_totals(&running, init_peak);
    return running;
}

bool is_resize_infeasible(const core::Pod& pod) {
    for (const auto& condition : pod.status().conditions())
        if (condition.type() == "PodResizePending") return condition.reason() == "Infeasible";
    return false;
}

// Computes either the requests or the limits of one pod, without the overhead.
class PodTotals {
  public:
    PodTotals(const core::Pod& pod, ResourceField field, ResizeStatus use,
              const ResourceTotals& defaults)
        : pod_(pod),
          field_(field),
          defaults_(defaults),
          use_pod_status_(use == ResizeStatus::kOfPod && pod.status().has_resources()),
          infeasible_(use != ResizeStatus::kIgnore && is_resize_infeasible(pod)) {
        if (use == ResizeStatus::kIgnore) return;
        for (const auto* all :
             {&pod.status().containerstatuses(), &pod.status().initcontainerstatuses()})
            for (const auto& status : *all)
                if (status.has_resources() || !status.allocatedresources().empty())
                    statuses_.emplace(status.name(), &status);
    }

    ResourceTotals compute() const {
        ResourceTotals out = of_containers();
        if (list_of(pod_.spec().resources(), field_).empty()) return out;
        for (const auto& [name, amount] : of_pod_level())
            if (name == "cpu" || name == "memory" || name.starts_with("hugepages-"))
                out[name] = amount;
        return out;
    }

  private:
    enum class Stage { kDesired, kAllocated, kApplied };

    // The kubelet reports no allocated limits.
    bool has_allocation() const { return field_ == ResourceField::kRequests; }

    ResourceTotals of_container(const core::Container& container, Stage stage) const {
        const ResourceList* list = infeasible_ ? nullptr : &list_of(container.resources(), field_);
        if (const auto it = statuses_.find(container.name());
            stage != Stage::kDesired && it != statuses_.end()) {
            const auto& applied = list_of(it->second->resources(), field_);
            if (stage == Stage::kApplied && !applied.empty())
                list = &applied;
            else if (has_allocation() && !it->second->allocatedresources().empty())
                list = &it->second->allocatedresources();
        }
        ResourceTotals out = list == nullptr ? ResourceTotals() : to_totals(*list);
        out.insert(defaults_.begin(), defaults_.end());
        return out;
    }

    ResourceTotals at_stage(Stage stage) const {
        return aggregate_containers(pod_.spec(), [&](const core::Container& container) {
            return of_container(container, stage);
        });
    }

    void raise_to_pod_status(ResourceTotals* totals) const {
        raise_totals(totals, to_totals(list_of(pod_.status().resources(), field_)));
        if (has_allocation()) raise_totals(totals, to_totals(pod_.status().allocatedresources()));
    }

    ResourceTotals of_containers() const {
        ResourceTotals out = infeasible_ ? ResourceTotals() : at_stage(Stage::kDesired);
        if (use_pod_status_ && !list_of(pod_.status().resources(), field_).empty() &&
            (!has_allocation() || !pod_.status().allocatedresources().empty())) {
            raise_to_pod_status(&out);
        } else if (infeasible_ || !statuses_.empty()) {
            if (has_allocation()) raise_totals(&out, at_stage(Stage::kAllocated));
            raise_totals(&out, at_stage(Stage::kApplied));
        }
        return out;
    }

    ResourceTotals of_pod_level() const {
        ResourceTotals out;
        if (!use_pod_status_ || !infeasible_)
            out = to_totals(list_of(pod_.spec().resources(), field_));
        if (use_pod_status_) raise_to_pod_status(&out);
        return out;
    }

    const core::Pod& pod_;
    const ResourceField field_;
    const ResourceTotals& defaults_;
    const bool use_pod_status_;
    const bool infeasible_;
    std::map<std::string_view, const core::ContainerStatus*> statuses_;
};

}  // namespace

bool is_terminal(const core::Pod& pod) {
    return pod.status().phase() == "Succeeded" || pod.status().phase() == "Failed";
}

bool tolerates(const core::Toleration& toleration, const core::Taint& taint) {
    if (!toleration.effect().empty() && toleration.effect() != taint.effect()) return false;
    if (!toleration.key().empty() && toleration.key() != taint.key()) return false;
    if (toleration.operator_() == "Exists") return true;
    if (!toleration.operator_().empty() && toleration.operator_() != "Equal") return false;
    return !toleration.key().empty() && toleration.value() == taint.value();
}

bool tolerates(const core::PodSpec& pod, const core::Taint& taint) {
    return std::ranges::any_of(
        pod.tolerations(), [&](const auto& toleration) { return tolerates(toleration, taint); });
}

ResourceTotals container_requests(const core::PodSpec& pod) {
    return aggregate_containers(
        pod, [](const core::Container& c) { return to_totals(c.resources().requests()); });
}

ResourceTotals container_limits(const core::PodSpec& pod) {
    return aggregate_containers(
        pod, [](const core::Container& c) { return to_totals(c.resources().limits()); });
}

ResourceTotals pod_requests(const core::Pod& pod, ResizeStatus status,
                            const ResourceTotals& defaults) {
    ResourceTotals out = PodTotals(pod, ResourceField::kRequests, status, defaults).compute();
    add_totals(&out, to_totals(pod.spec().overhead()));
    return out;
}

ResourceTotals pod_limits(const core::Pod& pod, ResizeStatus status) {
    const ResourceTotals no_defaults;
    ResourceTotals out = PodTotals(pod, ResourceField::kLimits, status, no_defaults).compute();
    for (const auto& [name, amount] : pod.spec().overhead())
        if (const auto it = out.find(name); it != out.end() && !it->second.is_zero())
            it->second += Quantity::from(amount);
    return out;
}

std::string resize_status_of(const core::Pod& pod) {
    std::string out = is_resize_infeasible(pod) ? "infeasible" : "";
    const auto append = [&out](std::string_view name, const auto& status) {
        if (!status.has_resources() && status.allocatedresources().empty()) return;
        out.append(status.has_resources() ? "\n+" : "\n-").append(name);
        for (const ResourceList* list :
             {&status.allocatedresources(), &status.resources().requests(),
              &status.resources().limits()}) {
            out += ';';
            std::map<std::string_view, std::string_view> sorted;
            for (const auto& [resource, amount] : *list)
                sorted.emplace(resource, amount.string());
            for (const auto& [resource, amount] : sorted)
                out.append(" ").append(resource).append("=").append(amount);
        }
    };
    append("", pod.status());
    for (const auto* all :
         {&pod.status().containerstatuses(), &pod.status().initcontainerstatuses()})
        for (const auto& status : *all)
            append(status.name(), status);
    return out;
}

}  // namespace api
