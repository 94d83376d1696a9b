#pragma once
// Admission: what the cluster itself adds to a write or has against it, between authorization and
// the store: plugins, webhooks and policies. The folder admission/ implements it. API loop.

#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "api/address_range.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

struct AdmissionConfig;
class Definitions;
class MutatingPolicies;
struct Plugin;
class Policies;
class ServiceIndex;
class StaticManifests;
class Webhooks;

// Objects are as they are stored.
struct AdmittedWrite {
    const api::ResourceInfo* asked = nullptr;  // the resource, in the version of the request
    std::string subresource;
    const char* operation = "CREATE";  // UPDATE, DELETE, CONNECT
    std::string name;
    std::string namespace_name;
    std::shared_ptr<api::Message> object;          // null: it is deleted
    api::ObjectPtr old;                            // null: it is new
    const api::DeleteOptions* deletion = nullptr;  // outlives admission; null unless it is deleted
    bool has_generated_name = false;  // false if the client set both name and generateName

    // The only way to assign to the whole object, which may share the spec of `old`.
    void replace_object(const api::Message& by) const;
    // Must precede any change to the spec, for the same reason.
    void unshare_spec() const;
    bool is_of_namespace() const { return asked->group.empty() && asked->plural == "namespaces"; }
    // `request.namespace` for webhooks and policies. A Namespace counts as being in itself.
    const std::string& request_namespace() const {
        return is_of_namespace() ? name : namespace_name;
    }
};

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

// What a stored object holds; nothing but for services.
Reserved reserved_by(const api::Message& object);

}  // namespace apiserver
