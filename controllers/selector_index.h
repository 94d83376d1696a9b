#pragma once
// SelectorIndex: which of the selectors of a namespace match an object, without a look at all of
// them. Members: the same, and which objects each selector has, from an index of their labels.
// Neither holds objects. Used on the informer's loop.

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "api/selector.h"
#include "api/client/informer.h"
#include "api/client/workqueue.h"

namespace controllers {

// How long progress in a rollout of so many pods waits for more of it.
inline base::Millis time_between_progress(std::size_t pods) {
    return api::batch_delay(20 * pods);
}

// Whether a change left the spec as it was, of kinds that have a generation.
bool is_status_only(const api::ObjectPtr& before, const api::ObjectPtr& now);

class SelectorIndex {
  public:
    // `key`, "namespace/name", names whose selector it is; it replaces that one's last.
    void set(const std::string& key, api::LabelSelector selector);
    void erase(const std::string& key);
    bool empty() const { return entries_.empty(); }
    // Null if there is none.
    const api::LabelSelector* find(const std::string& key) const;
    // Keys of the selectors of the object's namespace that match its labels, in order.
    std::vector<std::string> matching(const api::Message& object) const;

  private:
    struct Entry {
        api::LabelSelector selector;
        std::string place;  // in by_place_
    };
    // A selector stands under a label that it needs, or, when it needs none, under its namespace.
    static std::string place_of(const std::string& key, const api::LabelSelector& selector);

    std::unordered_map<std::string, Entry> entries_;
    std::unordered_map<std::string, std::set<std::string>> by_place_;
};

class Members {
  public:
    enum class Which { kAll, kOrphans };  // those without a controller, whom somebody may adopt

    // `objects` outlives this.
    explicit Members(api::Informer& objects, Which which = Which::kAll);

    void set(const std::string& key, api::LabelSelector selector) {
        selectors_.set(key, std::move(selector));
    }
    void erase(const std::string& key) { selectors_.erase(key); }
    // The same as an owner of objects changes; `selector` is that of `now`. One that is empty or
    // faulty has no objects.
    void on_owner(const api::ObjectPtr& before, const api::ObjectPtr& now,
                  const base::Result<api::LabelSelector>& selector);
    // The keys of the selectors that matched the object before a change, or do after it.
    std::set<std::string> on_change(const api::ObjectPtr& before, const api::ObjectPtr& now) const;
    // The selector's objects, in key order.
    std::vector<api::ObjectPtr> of(const std::string& key) const;
    // How many objects of() looks at: at least as many as it returns.
    std::size_t cost_of(const std::string& key) const { return candidates(key).count; }
    // The keys of the selectors that match the object, in order.
    std::vector<std::string> owners(const api::Message& object) const;

  private:
    // Index values that together cover a selector's objects, and how many objects they have.
    struct Candidates {
        std::vector<std::string> values;
        std::size_t count = 0;
    };
    Candidates candidates(const std::string& key) const;

    const api::Informer& objects_;
    Which which_;
    std::string_view index_;
    SelectorIndex selectors_;
};

}  // namespace controllers
