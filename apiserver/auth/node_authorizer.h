#pragma once
// NodeAuthorizer: a node reads the secrets, config maps, claims and volumes that its own pods use,
// and writes what is its own. What it writes is looked at once more by admission
// (admission/node_restriction.cc), which knows the objects. API loop. Source: kube-apiserver's
// authorization mode Node.

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/auth/rbac.h"
#include "apiserver/cache/index.h"

namespace apiserver {

// The node that the user is: system:node:<name>, in the group system:nodes. "" for one of the group
// that is no certain node.
std::optional<std::string> node_of(const User& user);

// Pods by the node that they are bound to.
class PodsOfNodes final : public CacheIndex {
  public:
    explicit PodsOfNodes(CacheSet& caches);
    // Whether `matches` is true for one of the node's pods; namespace "": in any.
    template <class Matches>
    bool any(const std::string& node, std::string_view namespace_name, Matches matches) {
        refresh();
        const auto found = pods_.find(node);
        if (found == pods_.end()) return false;
        const std::string prefix = prefix_of(namespace_name);
        for (auto pod = found->second.lower_bound(prefix);
             pod != found->second.end() && pod->first.starts_with(prefix); ++pod)
            if (matches(api::as<api::core::Pod>(*pod->second->object()))) return true;
        return false;
    }

  private:
    std::string prefix_of(std::string_view namespace_name) const;
    void add(const CachedPtr& pod) override {
        if (!pod->node().empty()) pods_[pod->node()][pod->key()] = pod;
    }
    void remove(const CachedPtr& pod) override;
    void clear() override { pods_.clear(); }

    std::unordered_map<std::string, std::map<std::string, CachedPtr>> pods_;
};

class NodeAuthorizer {
  public:
    explicit NodeAuthorizer(CacheSet& caches) : caches_(caches), pods_(caches) {}
    // `node`: as node_of() answers it.
    AccessDecision authorize(const std::string& node, const AccessRequest& request) const;

  private:
    api::Ptr<api::core::PersistentVolume> volume_of(const api::core::Pod& pod,
                                                    const api::core::Volume& mounted) const;
    bool uses(const std::string& node, const AccessRequest& object) const;
    AccessDecision read_related(const std::string& node, const AccessRequest& request) const;
    AccessDecision account_token(const std::string& node, const AccessRequest& request) const;
    AccessDecision own_named(const std::string& node, const AccessRequest& request) const;
    AccessDecision slices(const std::string& node, const AccessRequest& request) const;
    AccessDecision pod_certificates(const std::string& node, const AccessRequest& request) const;
    AccessDecision nodes(const std::string& node, const AccessRequest& request) const;
    AccessDecision pods(const std::string& node, const AccessRequest& request) const;

    CacheSet& caches_;
    // Brought up to date when it is asked.
    mutable PodsOfNodes pods_;
};

}  // namespace apiserver
