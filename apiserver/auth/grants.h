#pragma once
// Who is bound to which role: bindings by their subjects, and roles that are decoded once. What a
// request costs does not depend on how many bindings there are. API loop.

#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "apiserver/request/user.h"
#include "apiserver/cache/index.h"

namespace apiserver {

// What one binding gives to one subject.
struct Grant {
    std::string role_kind;  // "Role", "ClusterRole"
    std::string role_name;
    std::string namespace_name;  // where it holds; "" everywhere
    std::string binding;         // the binding's name
};

// All RoleBindings, or all ClusterRoleBindings.
class Grants final : public CacheIndex {
  public:
    Grants(CacheSet& caches, const api::ResourceInfo& resource) : CacheIndex(caches, resource) {}

    // Calls `visit` with each grant to the user or one of his groups, until it answers true;
    // whether it did. `namespace_name`: "" for ClusterRoleBindings.
    template <class Visit>
    bool visit(const User& user, std::string_view namespace_name, Visit visit) {
        refresh();
        if (visit_subject("U" + user.name, namespace_name, visit)) return true;
        for (const auto& group : user.groups)
            if (visit_subject("G" + group, namespace_name, visit)) return true;
        return false;
    }

  private:
    template <class Visit>
    bool visit_subject(const std::string& subject, std::string_view namespace_name, Visit& visit) {
        const auto found = by_subject_.find(std::string(namespace_name) + "/" + subject);
        if (found == by_subject_.end()) return false;
        for (const auto& [key, grant] : found->second)
            if (visit(grant)) return true;
        return false;
    }
    void add(const CachedPtr& object) override;
    void remove(const CachedPtr& object) override;
    void clear() override { by_subject_.clear(); }

    // By "namespace/Uuser" or "namespace/Ggroup", then by the binding's key.
    std::unordered_map<std::string, std::map<std::string, Grant>> by_subject_;
};

// All Roles, or all ClusterRoles.
class Roles final : public CacheIndex {
  public:
    Roles(CacheSet& caches, const api::ResourceInfo& resource)
        : CacheIndex(caches, resource), resource_(resource) {}
    // Null when there is none.
    api::ObjectPtr find(std::string_view namespace_name, std::string_view name);

  private:
    void add(const CachedPtr& object) override { roles_[object->key()] = object->object(); }
    void remove(const CachedPtr& object) override { roles_.erase(object->key()); }
    void clear() override { roles_.clear(); }

    const api::ResourceInfo& resource_;
    std::unordered_map<std::string, api::ObjectPtr> roles_;
};

}  // namespace apiserver
