#pragma once
// Policies with the bindings that put them to work, and what these select. API loop.

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/util.h"
#include "apiserver/admission/policy.h"
#include "apiserver/admission/static_manifests.h"
#include "apiserver/registry/registry.h"
#include "base/built_once.h"
#include "base/sha256.h"

namespace apiserver {

struct Binding {
    std::string name;
    std::optional<api::admissionregistration::ParamRef> params;
    std::vector<std::string> actions;  // Deny, Warn, Audit; of validating ones
    WriteFilter filter;
    bool is_static = false;
};

// The built-in or custom resource that stores a paramKind; null if there is none.
const api::ResourceInfo* find_param_resource(Registry& registry,
                                             const api::admissionregistration::ParamKind& kind);

// The version that the policy and its binding want the write in; null: it is none of their affairs.
base::Result<const api::ResourceInfo*> wanted_as(CacheSet& caches, const Policy& policy,
                                                 const Binding& binding,
                                                 const AdmittedWrite& write);
// The parameters that a binding names, as a GET in the version of paramKind returns them; one null
// where the policy has none. The arguments outlive the task.
base::Task<std::vector<boost::json::value>> parameters_of(Registry& registry, const Policy& policy,
                                                          const Binding& binding,
                                                          const AdmittedWrite& write);
// What the writer is told who is refused by a policy. `reason`: of the Status.
base::Error denied(const AdmittedWrite& write, const std::string& message,
                   const std::string& reason);
// The namespace that the write is in, as JSON; null for none.
boost::json::value namespace_of(CacheSet& caches, const AdmittedWrite& write);

// Of one kind of policy: P is made from PolicyObject, and bound by BindingObject.
template <class P, class PolicyObject, class BindingObject>
class PolicyBindings {
  public:
    struct Bound {
        std::shared_ptr<const P> policy;
        Binding binding;
    };
    using All = std::shared_ptr<const std::vector<Bound>>;

    explicit PolicyBindings(CacheSet& caches) : caches_(caches) {}

    // The static ones first, then by the bindings' names. A policy is compiled once in the process,
    // and again only after a change of its spec.
    All current(const StaticManifests::Objects& manifests) {
        std::vector<CachedPtr> now;
        auto& policies = caches_.of(api::resource_of<PolicyObject>());
        auto& bindings = caches_.of(api::resource_of<BindingObject>());
        for (const auto* cache : {&policies, &bindings})
            for (const auto& [key, object] : cache->objects())
                now.push_back(object);
        if (all_ != nullptr && now == read_from_ && manifests == manifests_) return all_;
        read_from_ = std::move(now);
        manifests_ = manifests;
        auto all = std::make_shared<std::vector<Bound>>();
        bind(manifests_of_kind<PolicyObject>(manifests),
             manifests_of_kind<BindingObject>(manifests), all.get());
        for (Bound& one : *all)
            one.binding.is_static = true;
        bind(decoded<PolicyObject>(policies), decoded<BindingObject>(bindings), all.get());
        all_ = std::move(all);
        return all_;
    }

  private:
    template <class T>
    static std::vector<api::Ptr<T>> decoded(const ObjectCache& cache) {
        std::vector<api::Ptr<T>> out;
        for (const auto& [key, object] : cache.objects())
            out.push_back(api::as<T>(object->object()));
        return out;
    }

    static std::shared_ptr<const P> compiled(const PolicyObject& policy) {
        static auto* const all = new base::BuiltOnce<P>;
        return all->get(base::sha256(api::stable_bytes(policy.spec())) + policy.metadata().name(),
                        [&] { return std::make_unique<P>(policy); });
    }

    static void bind(const std::vector<api::Ptr<PolicyObject>>& policies,
                     const std::vector<api::Ptr<BindingObject>>& bindings,
                     std::vector<Bound>* out) {
        std::set<std::string> bound;
        for (const auto& binding : bindings)
            bound.insert(binding->spec().policyname());
        std::map<std::string, std::shared_ptr<const P>> read;
        for (const auto& policy : policies)
            if (bound.contains(policy->metadata().name()))
                read.emplace(policy->metadata().name(), compiled(*policy));
        for (const auto& binding : bindings)
            if (const auto policy = read.find(binding->spec().policyname()); policy != read.end())
                out->push_back({policy->second, read_binding(*binding, *policy->second)});
    }

    static Binding read_binding(const BindingObject& from, const P& policy) {
        const auto& spec = from.spec();
        Binding out{from.metadata().name(), std::nullopt, {}, read_filter(spec.matchresources())};
        if (spec.has_paramref()) out.params = spec.paramref();
        if constexpr (requires { spec.validationactions(); })
            out.actions.assign(spec.validationactions().begin(), spec.validationactions().end());
        // A binding without rules of its own takes all that its policy asks for.
        if (out.filter.rules.empty()) out.filter.rules = policy.filter().rules;
        return out;
    }

    CacheSet& caches_;
    std::vector<CachedPtr> read_from_;
    StaticManifests::Objects manifests_;
    All all_;
};

}  // namespace apiserver
