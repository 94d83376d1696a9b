#include "controllers/housekeeping/namespace.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/conditions.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/release.h"
#include "api/status.h"
#include "api/util.h"
#include "base/conditions.h"
#include "base/log.h"
#include "api/client/batch.h"
#include "controllers/custom_resources.h"
#include "controllers/housekeeping/aggregated_apis.h"

namespace controllers {
namespace {

using api::core::Namespace;
constexpr const char* kFinalizer = "kubernetes";
constexpr base::Millis kMinRecheck{250};
constexpr base::Millis kMaxRecheck{10'000};

struct Condition {
    const char* type;
    const char* good_reason;
    const char* good_message;
    const char* bad_reason;
};
constexpr Condition kDiscovery{"NamespaceDeletionDiscoveryFailure", "ResourcesDiscovered",
                               "All resources successfully discovered", "DiscoveryFailed"};
constexpr Condition kParsing{"NamespaceDeletionGroupVersionParsingFailure", "ParsedGroupVersions",
                             "All legacy kube types successfully parsed",
                             "GroupVersionParsingFailed"};
constexpr Condition kDeletion{"NamespaceDeletionContentFailure", "ContentDeleted",
                              "All content successfully deleted, may be waiting on finalization",
                              "ContentDeletionFailed"};
constexpr Condition kRemaining{"NamespaceContentRemaining", "ContentRemoved",
                               "All content successfully removed", "SomeResourcesRemain"};
constexpr Condition kFinalizers{"NamespaceFinalizersRemaining", "ContentHasNoFinalizers",
                                "All content-preserving finalizers finished",
                                "SomeFinalizersRemain"};

// True when it changed.
bool say(Namespace* ns, const Condition& what, const std::string& trouble) {
    const bool well = trouble.empty();
    return api::set_condition(ns->mutable_status()->mutable_conditions(), what.type,
                              well ? "False" : "True", well ? what.good_reason : what.bad_reason,
                              well ? what.good_message : trouble, api::wall_now());
}

struct Left {
    std::set<std::string> content;
    std::map<std::string, int> finalizers;  // and on how many objects each is
    std::set<std::string> failures;
    std::string discovery_failure;

    bool is_empty() const {
        return content.empty() && failures.empty() && discovery_failure.empty();
    }
};

// A pass lists every resource, so a namespace that stays stuck is checked less and less often.
base::Millis recheck_delay(const Namespace& ns) {
    const auto age = api::wall_now() - api::from_time(ns.metadata().deletiontimestamp());
    return std::clamp(std::chrono::duration_cast<base::Millis>(age) / 20, kMinRecheck, kMaxRecheck);
}

// A namespace that outlasts its pods' usual grace periods by far is a standing condition.
void note_progress(const Namespace& ns, const Left& left) {
    const auto age = api::wall_now() - api::from_time(ns.metadata().deletiontimestamp());
    if (left.is_empty() || age < std::chrono::minutes(10))
        return base::report_success(base::ConditionType::kNamespace, ns.metadata().name());
    std::vector<std::string> causes(left.content.begin(), left.content.end());
    for (const auto& [finalizer, count] : left.finalizers)
        causes.push_back("the finalizer " + finalizer + " remains");
    causes.insert(causes.end(), left.failures.begin(), left.failures.end());
    if (!left.discovery_failure.empty()) causes.push_back(left.discovery_failure);
    base::report_failure(base::ConditionType::kNamespace, ns.metadata().name(),
                         fmt::to_string(fmt::join(causes, "; ")));
}

// The resource may be gone, or may not implement a verb that discovery lists.
bool is_unsupported(const base::Error& error) {
    constexpr int kMethodNotAllowed = 405;
    return api::is_not_found(error) || api::http_status(error) == kMethodNotAllowed;
}

class Namespaces final : public api::Controller {
  public:
    Namespaces(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers)
        : Controller("namespace-controller", loop, 5),
          client_(std::move(client)),
          definitions_(informers.of<api::apiextensions::CustomResourceDefinition>()),
          aggregated_(client_, informers) {
        informers.of<Namespace>().on_change([this](const auto& before, const auto& now) {
            if (now == nullptr || !api::is_deleting(*now)) return;
            // Our own status updates must not start another pass.
            if (before == nullptr || !api::is_deleting(*before) ||
                !api::same(api::as<Namespace>(*before).spec(), api::as<Namespace>(*now).spec()))
                queue().add(api::key_of(*now));
        });
        follow(definitions_, &custom_);
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        // Live: the cache may still show an earlier namespace of the same name.
        auto live = co_await client_->get<Namespace>(std::string(), key);
        if (!live)
            co_return api::is_not_found(live.error()) ? base::Status() : base::Status(live.error());
        auto ns = *live;
        if (!api::is_deleting(*ns)) co_return base::Status();
        if (ns->status().phase() != "Terminating") {
            auto next = api::copy(*ns);
            next->mutable_status()->set_phase("Terminating");
            CO_TRY(ns, co_await client_->update_status<Namespace>(std::move(next)));
        }
        const auto& held = ns->spec().finalizers();
        if (std::find(held.begin(), held.end(), kFinalizer) == held.end()) co_return base::Status();
        const Left left = co_await empty(key);
        if (!left.is_empty()) queue().add_after(key, recheck_delay(*ns));
        note_progress(*ns, left);
        CO_TRY(ns, co_await report(ns, left));
        if (!left.is_empty()) co_return base::Status();
        auto next = api::copy(*ns);
        auto* finalizers = next->mutable_spec()->mutable_finalizers();
        finalizers->erase(std::remove(finalizers->begin(), finalizers->end(), kFinalizer),
                          finalizers->end());
        api::ObjectPtr plain = std::move(next);
        CO_TRY_VOID(co_await client_->update(api::resource_of<Namespace>(), std::move(plain),
                                             std::string("finalize")));
        co_return base::Status();
    }

    // Deletes what there is and answers what is left of it. Pods go first: until the last has
    // ended, they need what protects them (a NetworkPolicy) and what they use.
    base::Awaitable<Left> empty(std::string name) {
        Left left;
        if (auto done = co_await empty_of(name, &api::resource_of<api::core::Pod>(), &left); !done)
            left.failures.insert(done.error().message);
        if (!left.is_empty()) co_return left;
        co_await aggregated_.discover();
        if (auto complete = aggregated_.check_complete(); !complete)
            left.discovery_failure = complete.error().message;
        if (auto complete = co_await check_crds_known(); !complete)
            left.discovery_failure = complete.error().message;
        if (auto complete = check_followed(definitions_); !complete)
            left.discovery_failure = complete.error().message;
        auto resources = aggregated_.resources();
        for (const auto* resource : custom_.preferred())
            resources.push_back(resource);
        for (const api::ResourceInfo& resource : api::served_resources())
            if (!resource.storage_prefix.empty()) resources.push_back(&resource);
        for (const auto* resource : resources) {
            if (!resource->namespaced || !resource->has_verb("delete")) continue;
            // One resource that fails does not keep the others.
            if (auto done = co_await empty_of(name, resource, &left); !done)
                left.failures.insert(resource->qualified() + ": " + done.error().message);
        }
        co_return left;
    }

    // The informer may lag, and a CRD that it lacks can have objects in the namespace. CRDs are
    // large, so this lists only the unknown ones, as far as a URL has room.
    base::Task<void> check_crds_known() {
        constexpr std::size_t kMaxSelectorBytes = 32 << 10;
        api::ListOptions unknown;
        std::string& selector = unknown.field_selector;
        for (const auto* resource : custom_.preferred())
            if (selector.size() < kMaxSelectorBytes)
                selector += fmt::format("{}metadata.name!={}", selector.empty() ? "" : ",",
                                        resource->qualified());
        CO_TRY(const auto found,
               co_await client_->list(definitions_.resource(), std::string(), std::move(unknown)));
        for (const auto& item : found.items) {
            const auto& crd = api::as<api::apiextensions::CustomResourceDefinition>(*item);
            const auto known = definitions_.get(crd.metadata().name());
            if (api::has_condition(crd, "Established") &&
                (known == nullptr || api::version_of(*known) < api::version_of(crd)))
                co_return base::unavailable("the controller has not yet seen the CRD " +
                                            crd.metadata().name());
        }
        co_return base::Status();
    }

    base::Task<api::List> list_in(std::string name, const api::ResourceInfo* resource,
                                  std::int64_t limit) {
        if (!resource->has_verb("list")) co_return api::List();
        api::ListOptions options;
        options.limit = limit;
        auto found = co_await client_->list(*resource, std::move(name), std::move(options));
        if (!found && is_unsupported(found.error())) co_return api::List();
        co_return found;
    }

    base::Task<void> empty_of(std::string name, const api::ResourceInfo* resource, Left* left) {
        // Some tell whether there is anything to do; there may be very many.
        auto found = co_await list_in(name, resource, 500);
        // Objects that cannot be listed, for lack of a conversion webhook, can still be deleted.
        const bool fresh = !found || !resource->has_verb("list") ||
                           !found->continue_token.empty() ||
                           std::any_of(found->items.begin(), found->items.end(),
                                       [](const auto& item) { return !api::is_deleting(*item); });
        base::Status removed;
        if (fresh) {
            removed = co_await remove_all(resource, name);
            found = co_await list_in(name, resource, 0);
        }
        if (!found) co_return found.error();
        if (!found->items.empty())
            left->content.insert(fmt::format("{}.{} has {} resource instances", resource->plural,
                                             resource->group, found->items.size()));
        for (const auto& item : found->items)
            for (const auto& finalizer : api::meta_of(*item).finalizers())
                ++left->finalizers[finalizer];
        co_return removed;
    }

    base::Task<void> remove_all(const api::ResourceInfo* resource, std::string name) {
        if (resource->has_verb("deletecollection")) {
            api::ListOptions everything;
            api::DeleteOptions options;
            options.propagation_policy = "Background";
            auto removed =
                co_await client_->remove_all(*resource, name, everything, std::move(options));
            if (removed || !is_unsupported(removed.error())) co_return removed;
        }
        CO_TRY(const auto found, co_await list_in(name, resource, 0));
        for (std::size_t i = 0; i < found.items.size();) {
            std::vector<base::Task<void>> some;
            for (; i < found.items.size() && some.size() < api::kWritesAtOnce; ++i)
                some.push_back(remove_one(resource, name, api::meta_of(*found.items[i]).name()));
            const auto results = co_await api::run_all(std::move(some));
            for (const auto& result : results)
                if (!result) co_return result.error();
        }
        co_return base::Status();
    }
    base::Task<void> remove_one(const api::ResourceInfo* resource, std::string ns,
                                std::string name) {
        api::DeleteOptions options;
        options.propagation_policy = "Background";
        auto removed =
            co_await client_->remove(*resource, std::move(ns), std::move(name), std::move(options));
        if (!removed && !is_unsupported(removed.error())) co_return removed.error();
        co_return base::Status();
    }

    base::Task<api::Ptr<Namespace>> report(api::Ptr<Namespace> ns, Left left) {
        auto next = api::copy(*ns);
        std::string finalizers;
        for (const auto& [finalizer, count] : left.finalizers)
            finalizers += fmt::format(
                "{}{} in {} resource instances",
                finalizers.empty() ? "Some content in the namespace has finalizers remaining: "
                                   : ", ",
                finalizer, count);
        std::string failures;
        if (!left.failures.empty())
            failures = fmt::format("Failed to delete all resource types, {} remaining: {}",
                                   left.failures.size(), fmt::join(left.failures, ", "));
        std::string content;
        if (!left.content.empty())
            content =
                fmt::format("Some resources are remaining: {}", fmt::join(left.content, ", "));
        bool changed = say(next.get(), kDiscovery, left.discovery_failure);
        changed = say(next.get(), kParsing, "") || changed;
        changed = say(next.get(), kDeletion, failures) || changed;
        changed = say(next.get(), kRemaining, content) || changed;
        changed = say(next.get(), kFinalizers, finalizers) || changed;
        if (!changed) co_return ns;
        CO_TRY(auto written, co_await client_->update_status<Namespace>(std::move(next)));
        co_return written;
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& definitions_;
    AggregatedApis aggregated_;
    api::CustomResources custom_;
};

}  // namespace

std::unique_ptr<api::Controller> make_namespace(base::Loop& loop,
                                                std::shared_ptr<api::Client> client,
                                                api::Informers& informers) {
    return std::make_unique<Namespaces>(loop, std::move(client), informers);
}

}  // namespace controllers
