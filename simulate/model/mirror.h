#pragma once
// Mirror: the decoded objects of the modeled kinds, exactly as the store has them. Unlike an
// informer it never lags, and reading it takes no virtual time.

#include <functional>
#include <map>

#include "simulate/model/objects.h"
#include "simulate/store.h"

namespace simulate {

class Mirror {
  public:
    using Pods = std::map<std::string, PodPtr>;  // by key
    // Null `before`: created. Null `after`: deleted. It must not write to the store.
    using Handler = std::function<void(const api::ObjectPtr& before, const api::ObjectPtr& after)>;

    // `store` is still empty, and outlives it.
    explicit Mirror(Store& store);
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

    // Handlers are called after each later change, until drop_handlers(). They also get warning
    // Events, which are not kept.
    void on_any(Handler handler) { handlers_.push_back(std::move(handler)); }
    // Calls `handler(last_state, exists)`.
    template <class T, class TypedHandler>
    void on(TypedHandler handler) {
        on_any([handler](const api::ObjectPtr& before, const api::ObjectPtr& after) {
            const api::Message& last = after ? *after : *before;
            if (typeid(last) == typeid(T)) handler(api::as<T>(last), after != nullptr);
        });
    }
    void drop_handlers() { handlers_.clear(); }

  private:
    void apply(const Store::Change& change);

    Store& store_;
    Objects objects_;
    std::map<std::string, Pods> by_node_;
    std::map<std::string, Pods> by_workload_;
    std::vector<Handler> handlers_;
};

}  // namespace simulate
