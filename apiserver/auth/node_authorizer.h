#pragma once
// NodeAuthorizer: a node reads the secrets, config maps, claims and volumes that its own pods use,
// and writes what is its own. What it writes is looked at once more by admission
// (admission/node_restriction.cc), which knows the objects. API loop. Source: kube-apiserver's
// authorization mode Node.

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/auth/rbac.h"
#include "apiserver/cache/index.h"

namespace apiserver {

// The node that the user is: system:node:<name>, in the group system:nodes. "" for one of the group
// that is no certain node.
std::optional<std::string> node_of(const User& user);

class NodeAuthorizer {
  public:
    explicit NodeAuthorizer(CacheSet& caches) : caches_(caches), volume_secrets_(caches) {}
    // `node`: as node_of() answers it.
    AccessDecision authorize(const std::string& node, const AccessRequest& request) const;

  private:
    // The Secrets that nodes need to mount PVs, by the PVC that each PV names.
    class VolumeSecrets final : public CacheIndex {
      public:
        explicit VolumeSecrets(CacheSet& caches)
            : CacheIndex(caches, api::resource_of<api::core::PersistentVolume>()) {}
        // The namespace and name of a PVC, and then of a Secret.
        using Use = std::array<std::string, 4>;
        bool contains(const Use& use);

      private:
        static std::vector<Use> uses_of(const Cached& volume);
        void add(const CachedPtr& volume) override;
        void remove(const CachedPtr& volume) override;
        void clear() override { uses_.clear(); }

        std::multiset<Use> uses_;
    };

    // Whether `matches` is true for one of the node's pods in the namespace, or in any if that is
    // nullopt. Mirror pods do not count. The pod that last matched for `object` is tried first.
    bool any_pod(const std::string& node, std::optional<std::string_view> in_namespace,
                 std::string_view object, const std::function<bool(const Cached&)>& matches) const;
    bool uses(const std::string& node, const AccessRequest& object) const;
    AccessDecision read_related(const std::string& node, const AccessRequest& request) const;
    AccessDecision account_token(const std::string& node, const AccessRequest& request) const;
    AccessDecision own_named(const std::string& node, const AccessRequest& request) const;
    AccessDecision slices(const std::string& node, const AccessRequest& request) const;
    AccessDecision pod_certificates(const std::string& node, const AccessRequest& request) const;
    AccessDecision nodes(const std::string& node, const AccessRequest& request) const;
    AccessDecision pods(const std::string& node, const AccessRequest& request) const;

    CacheSet& caches_;
    mutable VolumeSecrets volume_secrets_;
    // By the hash of any_pod()'s arguments: which pod matched, counted from 1. A stale or
    // colliding entry costs only time.
    mutable std::vector<std::uint8_t> hints_;
};

}  // namespace apiserver
