#pragma once
// Selection: which objects of a resource a list or a watch is about: a namespace, a name, label and
// field selectors. Pure.

#include <optional>
#include <string>

#include "api/selector.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/operations/shard.h"

namespace apiserver {

class Selection {
  public:
    // BadRequest for a selector that cannot be read or a field that the resource does not select
    // by; the text is upstream's.
    static base::Result<Selection> parse(const api::ResourceInfo& resource,
                                         std::string namespace_name, std::string name,
                                         std::string_view labels, std::string_view fields,
                                         Shard shard = {});

    // Keys in the store begin with this.
    const std::string& prefix() const { return prefix_; }
    bool everything() const {
        return labels_.empty() && fields_.empty() && !needs_shown() && name_.empty() && !node_ &&
               shard_.is_whole();
    }
    bool is_one_key() const { return !name_.empty() && !spans_namespaces_; }
    // For ObjectCache::subscribe().
    std::string topic() const;
    // Selections with the same signature agree in matches(). "" for those that are cheap to
    // evaluate, or specific to one object or node.
    std::string signature() const;
    // Visits the objects that may match, in key order from `from` on, through the narrowest index.
    void for_each_candidate(const ObjectCache& cache, const ObjectCache::Visit& visit,
                            std::string_view from = {}) const;
    // `object` is in its stored version.
    bool matches(const CachedPtr& object) const;
    // Where a webhook converts objects, only the version that is asked for has the fields to select
    // by. An object must then pass both matches() and, once converted, matches_shown().
    bool needs_shown() const { return !shown_fields_.empty(); }
    bool matches_shown(const Cached& object) const;

  private:
    bool matches_fields(const Cached& object) const;

    std::string prefix_;
    std::string name_;  // with a slash in front, as keys end; "" for any
    std::optional<std::string> node_;
    Shard shard_;
    api::LabelSelector labels_;
    api::FieldSelector fields_;  // without the terms that name_ and node_ stand for
    // For each of those terms, its field numbers; empty unless all are plain strings.
    std::vector<std::vector<int>> wire_paths_;
    api::FieldSelector shown_fields_;
    // Set for a custom resource, whose fields are compared with its CRD's defaults applied.
    const api::ResourceInfo* defaulted_as_ = nullptr;
    bool spans_namespaces_ = false;
    bool in_namespace_ = false;
};

}  // namespace apiserver
