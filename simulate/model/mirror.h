#pragma once
// Mirror: the objects of the modeled kinds, as the API server's watch cache has them. It sees every
// revision in order, across all kinds, and reading it takes no virtual time.

#include <functional>
#include <list>
#include <map>

#include "simulate/input/objects.h"

namespace apiserver {
class CacheSet;
}

namespace simulate {

class Mirror {
  public:
    using Pods = std::map<std::string, PodPtr>;  // by key
    // Null `before`: created. Null `after`: deleted. It must not write to the store.
    using Handler = std::function<void(const api::ObjectPtr& before, const api::ObjectPtr& after)>;

    // `caches` are still empty, and outlive it.
    explicit Mirror(apiserver::CacheSet& caches);
    ~Mirror();
    Mirror(const Mirror&) = delete;
    Mirror& operator=(const Mirror&) = delete;

    const Objects& objects() const { return objects_; }
    NodePtr node(const std::string& name) const { return objects_.get<Node>(name); }
    // "" gives the pods that have no node. Both are valid until the next write.
    const Pods& pods_on(const std::string& node) const;
    const Pods& pods_of(const std::string& workload) const;
    // Those that the scheduler has rejected, and for which it is not preempting others.
    std::vector<PodPtr> unschedulable_pods() const;

    // Handlers are called after each later change, until drop_handlers().
    void on_any(Handler handler) { handlers_.push_back(std::move(handler)); }
    // Calls `handler(last_state, exists)`.
    template <class T, class TypedHandler>
    void on(TypedHandler handler) {
        on_any([handler](const api::ObjectPtr& before, const api::ObjectPtr& after) {
            const api::Message& last = after ? *after : *before;
            if (typeid(last) == typeid(T)) handler(api::as<T>(last), after != nullptr);
        });
    }
    // Calls the handlers, and keeps nothing. Events arrive this way.
    void announce(const api::ObjectPtr& before, const api::ObjectPtr& after) const;
    void drop_handlers() { handlers_.clear(); }

  private:
    class Subscription;
    void apply(const api::ObjectPtr& before, const api::ObjectPtr& after);

    std::list<Subscription> subscriptions_;
    Objects objects_;
    std::map<std::string, Pods> by_node_;
    std::map<std::string, Pods> by_workload_;
    std::vector<Handler> handlers_;
};

}  // namespace simulate
