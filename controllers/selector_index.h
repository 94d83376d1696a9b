#pragma once
// SelectorIndex: which of the selectors of a namespace match an object, without a look at all of
// them. Members: which objects each selector has, kept up as either changes, so that a change of
// one object costs the same however many there are. Used on the informer's loop.

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "api/selector.h"
#include "client/informer.h"

namespace controllers {

// How long changes are collected where each costs a look at so many objects, `per_milli` of them a
// millisecond: the more there are, the longer, so that the looking takes a fixed share of the time.
inline base::Millis time_to_collect(std::size_t objects, std::size_t per_milli = 1) {
    return base::Millis(std::min<std::size_t>(objects / per_milli, 1000));
}

// Whether a change left the spec as it was, of kinds that have a generation.
bool is_status_only(const api::ObjectPtr& before, const api::ObjectPtr& now);

class SelectorIndex {
  public:
    // `key`, "namespace/name", names whose selector it is; it replaces that one's last. False when
    // it is the same as before.
    bool set(const std::string& key, api::LabelSelector selector);
    void erase(const std::string& key);
    bool empty() const { return entries_.empty(); }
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
    using ByKey = std::map<std::string, api::ObjectPtr>;

    enum class Which { kAll, kOrphans };  // those without a controller, whom somebody may adopt

    // `objects` outlives this.
    explicit Members(api::Informer& objects, Which which = Which::kAll);

    // As SelectorIndex::set(). Looks at the namespace's objects when the selector is a new one.
    void set(const std::string& key, api::LabelSelector selector);
    void erase(const std::string& key);
    // The same as an owner of objects changes; `selector` is that of `now`. One that is empty or
    // faulty has no objects.
    void on_owner(const api::ObjectPtr& before, const api::ObjectPtr& now,
                  const base::Result<api::LabelSelector>& selector);
    // To be told of each change of `objects`. Answers whose the object was or is, in order.
    std::set<std::string> on_change(const api::ObjectPtr& before, const api::ObjectPtr& now);
    // The selector's objects by their keys.
    const ByKey& of(const std::string& key) const;
    // The keys of the selectors that have an object, in order.
    const std::vector<std::string>& owners(const std::string& object) const;

  private:
    api::ObjectPtr if_counted(const api::ObjectPtr& object) const;

    const api::Informer& objects_;
    Which which_;
    SelectorIndex selectors_;
    std::unordered_map<std::string, ByKey> members_;
    // By an object's key; only of those that have any.
    std::unordered_map<std::string, std::vector<std::string>> owners_;
};

}  // namespace controllers
