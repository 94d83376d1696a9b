#pragma once
// Admission: what the cluster itself adds to a write or has against it, between authorization and
// the store: the plug-ins (plugin.h), those of other servers (webhooks.h) and policies. API loop.

#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "apiserver/admission/service_range.h"
#include "apiserver/admission/write.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

class AccessChecks;
struct AdmissionConfig;
class Definitions;
class MutatingPolicies;
struct Plugin;
class Policies;
class ServiceIndex;
class StaticManifests;
class Webhooks;

// Keys of the store that are there for one object only, such as a service's address.
using Reserved = std::set<std::string>;

// Reservations that the cache shows to be free, and that the object's own transaction makes.
struct DeferredClaims {
    bool takes_ports = true;
    bool has_ip = false;
    bool has_ports = false;
    Reserved keys;
    etcdserverpb::TxnRequest txn;  // their conditions and puts
};

class Admission {
  public:
    explicit Admission(Registry& registry);
    ~Admission();

    // Pods get their account's token. Off where none are signed: nodes would wait for it for ever.
    bool mount_tokens = false;
    // --service-cluster-ip-range: the cluster's IP families, and its CIDRs until there are
    // ServiceCIDRs. The first address is that of the Service `kubernetes`.
    std::vector<api::AddressRange> service_ranges = *api::parse_ranges(api::kDefaultServiceRange);
    // Not null. To be replaced only before choose().
    std::shared_ptr<const AdmissionConfig> config;
    // Null unless a plugin has a staticManifestsDir.
    StaticManifests* manifests = nullptr;
    std::shared_ptr<const std::vector<api::ObjectPtr>> static_objects() const;
    // Null: there are no custom resources.
    Definitions* definitions = nullptr;
    // The built-in or custom resource that serves this type; null if there is none.
    const api::ResourceInfo* find_kind(std::string_view api_version, std::string_view kind) const;
    // By upstream's names. What is in both lists is on. InvalidArgument for one that is not known,
    // or that nothing works without.
    base::Status choose(const std::vector<std::string>& enabled,
                        const std::vector<std::string>& disabled);

    // Whether others are asked about this write: it is to be shown once, as it is, and not first
    // as it would be on an old cache.
    bool asks_others(const AdmittedWrite& write) const;
    // `write`: of the stored `resource`, as its client sent it but for defaults. May change the
    // object. Forbidden, NotFound, … with the plug-in's reason.
    base::Task<void> admit(const api::ResourceInfo& resource, AdmittedWrite write,
                           const WriteContext& context);
    // Gives the prepared object what only one may have. That is given back, by release(), when the
    // object is not stored. What it leaves to `deferred`, which may be null, is not in the result.
    base::Task<Reserved> reserve(const AdmittedWrite& write, const WriteContext& context,
                                 DeferredClaims* deferred);
    // Whether the new object has reservations, and confirm() has no effects, so that it can run
    // again if a deferred one turns out to be taken.
    bool may_defer_claims(const AdmittedWrite& write);
    // Shows the valid object, which does not change any more, to those who may refuse it.
    base::Task<void> confirm(const api::ResourceInfo& resource, AdmittedWrite write,
                             const WriteContext& context);
    // Admission for a request that is not stored: a Binding, an Eviction, a TokenRequest, or the
    // options of a CONNECT. First NamespaceLifecycle, NodeRestriction and mutating admission, which
    // may change `request.object`; the caller must act on the changed object. Then validating
    // admission.
    base::Task<void> admit_request(AdmittedWrite request, const WriteContext& context);
    base::Task<void> confirm_request(AdmittedWrite request, const WriteContext& context);
    // Gives back what is not held by `holder`, which is stored; null: nobody.
    base::Awaitable<void> release(Reserved reserved, api::ObjectPtr holder);
    ServiceIndex& services() { return *services_; }

    Webhooks& webhooks() { return *webhooks_; }

  private:
    base::Task<void> run_mutating(const api::ResourceInfo& resource, const AdmittedWrite& write,
                                  const WriteContext& context);
    base::Task<void> run_validating(const api::ResourceInfo& resource, const AdmittedWrite& write,
                                    const WriteContext& context);
    base::Task<void> ask_plugins(const api::ResourceInfo& resource, const AdmittedWrite& write,
                                 const WriteContext& context, bool at_end);
    // One round of mutating policies and webhooks. Returns whether another round is needed.
    struct Rounds;
    base::Task<bool> mutate(AdmittedWrite write, Rounds* rounds, const WriteContext& context);
    // Policies and validating webhooks.
    base::Task<void> ask_others(AdmittedWrite write, const WriteContext& context);
    bool enabled(std::string_view plugin) const { return !disabled_.contains(plugin); }
    // Whether the cluster has any webhook or policy, including one that cannot be decrypted.
    bool is_configured() const;
    // Those that are on and look at its type, in order.
    const std::vector<const Plugin*>& plugins_for(const api::Message& object);

    struct Latencies;

    Registry& registry_;
    std::unique_ptr<Latencies> latencies_;
    std::set<std::string, std::less<>> disabled_;
    std::unordered_map<const google::protobuf::Descriptor*, std::vector<const Plugin*>>
        plugins_by_type_;
    std::set<const ObjectCache*> configurations_;  // of webhooks and policies
    std::unique_ptr<ServiceIndex> services_;
    std::unique_ptr<Webhooks> webhooks_;
    std::unique_ptr<MutatingPolicies> mutating_policies_;
    std::unique_ptr<Policies> policies_;
};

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
// What a stored object holds; nothing but for services.
Reserved reserved_by(const api::Message& object);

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
