#include "simulate/model/mirror.h"

#include "api/proto/core_v1_event.pb.h"
#include "apiserver/cache/stored_object.h"

namespace simulate {
namespace {

using PodIndex = std::map<std::string, Mirror::Pods>;

const Mirror::Pods& indexed(const PodIndex& index, const std::string& value) {
    static const Mirror::Pods kNone;
    const auto it = index.find(value);
    return it == index.end() ? kNone : it->second;
}

void unindex(const std::string& value, const Pod& pod, PodIndex* index) {
    const auto it = index->find(value);
    it->second.erase(api::key_of(pod));
    if (it->second.empty()) index->erase(it);
}

}  // namespace

Mirror::Mirror(Store& store) : store_(store) {
    store_.observe(std::bind_front(&Mirror::apply, this));
}

Mirror::~Mirror() {
    store_.observe(nullptr);
}

const Mirror::Pods& Mirror::pods_on(const std::string& node) const {
    return indexed(by_node_, node);
}

const Mirror::Pods& Mirror::pods_of(const std::string& workload) const {
    return indexed(by_workload_, workload);
}

std::vector<PodPtr> Mirror::unschedulable_pods() const {
    std::vector<PodPtr> out;
    for (const auto& [key, pod] : pods_on("")) {
        const auto* condition = find_condition(*pod, "PodScheduled", "False");
        if (condition != nullptr && condition->reason() == "Unschedulable" &&
            !api::is_deleting(*pod) && pod->status().nominatednodename().empty())
            out.push_back(pod);
    }
    return out;
}

void Mirror::apply(const Store::Change& change) {
    const bool is_event = change.key.starts_with("/registry/events/") && change.after &&
                          change.after->find("Warning") != std::string_view::npos;
    const auto* resource =
        is_event ? &api::resource_of<api::core::Event>() : modeled_resource_at(change.key);
    if (resource == nullptr) return;
    auto last = apiserver::decode_stored(*resource, change.after ? *change.after : *change.before);
    CHECK(last != nullptr);
    auto* managed = api::mutable_meta(last.get())->mutable_managedfields();
    managed->DeleteSubrange(0, managed->size());
    const api::ObjectPtr before = objects_.known(*last);
    const api::ObjectPtr after = change.after ? std::move(last) : nullptr;
    if (after == nullptr) objects_.remove(*before);
    if (after != nullptr && !is_event) objects_.set(after);
    if (resource == &api::resource_of<Pod>()) {
        if (const PodPtr pod = api::as<Pod>(before)) {
            unindex(pod->spec().nodename(), *pod, &by_node_);
            unindex(workload_of(*pod), *pod, &by_workload_);
        }
        if (const PodPtr pod = api::as<Pod>(after)) {
            by_node_[pod->spec().nodename()][api::key_of(*pod)] = pod;
            by_workload_[workload_of(*pod)][api::key_of(*pod)] = pod;
        }
    }
    for (const Handler& handler : handlers_)
        handler(before, after);
}

}  // namespace simulate
