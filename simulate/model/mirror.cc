#include "simulate/model/mirror.h"

#include "apiserver/cache/object_cache.h"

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

class Mirror::Subscription final : apiserver::ObjectCache::Subscriber {
  public:
    Subscription(apiserver::ObjectCache& cache, Mirror& mirror) : cache_(cache), mirror_(mirror) {
        cache_.subscribe(this);
    }
    ~Subscription() override { cache_.unsubscribe(this); }

  private:
    void on_event(const apiserver::CacheEventPtr& event) override {
        mirror_.apply(event->previous ? event->previous->object() : nullptr,
                      event->object ? event->object->object() : nullptr);
    }
    // The store keeps up with its watch, so this happens only at the start and at the end.
    void on_reset() override { CHECK(cache_.objects().empty() || mirror_.handlers_.empty()); }

    apiserver::ObjectCache& cache_;
    Mirror& mirror_;
};

Mirror::Mirror(apiserver::CacheSet& caches) {
    for (const auto* resource : modeled_resources())
        subscriptions_.emplace_back(caches.of(*resource), *this);
}

Mirror::~Mirror() = default;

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

void Mirror::apply(const api::ObjectPtr& before, const api::ObjectPtr& after) {
    if (after == nullptr) objects_.remove(*before);
    if (after != nullptr) objects_.set(after);
    if (const api::Message& last = after ? *after : *before; typeid(last) == typeid(Pod)) {
        if (const PodPtr pod = api::as<Pod>(before)) {
            unindex(pod->spec().nodename(), *pod, &by_node_);
            unindex(workload_of(*pod), *pod, &by_workload_);
        }
        if (const PodPtr pod = api::as<Pod>(after)) {
            by_node_[pod->spec().nodename()][api::key_of(*pod)] = pod;
            by_workload_[workload_of(*pod)][api::key_of(*pod)] = pod;
        }
    }
    announce(before, after);
}

void Mirror::announce(const api::ObjectPtr& before, const api::ObjectPtr& after) const {
    for (const Handler& handler : handlers_)
        handler(before, after);
}

}  // namespace simulate
