#pragma once
// The functions that admission's plugins share. API loop.

#include <memory>
#include <set>
#include <string>

#include "apiserver/admission/service_range.h"
#include "apiserver/admission/write.h"
#include "apiserver/registry/admission.h"

namespace apiserver {

class AccessChecks;

// Whether `name` is a plugin of kube-apiserver that cannot be enabled here.
bool is_unimplemented_plugin(std::string_view name);
// The names of all plugins of kube-apiserver.
std::set<std::string_view> known_plugins();

// What errors call an object, which may get its name only after admission.
const std::string& name_in_errors(const api::Message& object);

// The account of a new pod, and what comes with it. Forbidden when it is not there; a new
// namespace's `default` is waited for.
base::Task<void> admit_service_account(CacheSet& caches, std::shared_ptr<api::Message> pod,
                                       bool mount_tokens);

// Validates the final pod: its account exists, and allows the Secrets that it uses. For an update,
// only its ephemeral containers are checked.
base::Task<void> check_service_account(CacheSet& caches, api::ObjectPtr pod, bool is_update);

// The priority and preemption policy that a new pod's class gives it. Forbidden when there is no
// such class, or the pod says something else itself.
base::Task<void> admit_priority(CacheSet& caches, std::shared_ptr<api::Message> pod);
// A pod that is sent without them keeps those that it has.
void keep_priority(api::Message* pod, const api::Message& old);
// There is one default class at most.
base::Status admit_priority_class(CacheSet& caches, const api::Message& object);

// Fills in the default requests and limits of the namespace's LimitRanges.
void set_limit_defaults(CacheSet& caches, api::Message* pod);
// Forbidden if the pod or PVC violates a LimitRange of its namespace.
base::Status check_limits(CacheSet& caches, const api::ResourceInfo& resource,
                          const api::Message& object);

// Cluster IPs are IPAddress objects, so that active-active API servers cannot give one out twice;
// node ports are keys below /registry/ranges/. `service` gets what it does not have; `old` is what
// it replaces, or null. A dry run looks, and reserves nothing.
base::Task<Reserved> allocate_service(Registry& registry, std::shared_ptr<api::Message> service,
                                      api::ObjectPtr old, bool dry_run, DeferredClaims* deferred);
// What a node may not write: Forbidden. Other users' writes pass.
base::Status admit_node_create(CacheSet& caches, const User& user,
                               const api::ResourceInfo& resource, const api::Message& object);
base::Status admit_node_update(const User& user, const api::ResourceInfo& resource,
                               const api::Message& object, const api::Message& old,
                               std::string_view subresource);
base::Status admit_node_delete(const User& user, const api::ResourceInfo& resource,
                               const api::Message& object);
// The same for a request that is not stored.
base::Status admit_node_request(Registry& registry, AccessChecks& checks, const User& user,
                                const AdmittedWrite& write);

// True for the writes that keep the control plane running: the API server's bootstrap objects and
// the leader election Leases. Webhooks, policies and quotas do not apply to them, so that a broken
// one can neither keep an API server unready nor stop the controllers.
bool is_control_plane_write(const AdmittedWrite& write, const WriteContext& context);

}  // namespace apiserver
