#include "apiserver/admission/admission.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/proto/core_v1_service.pb.h"
#include "api/release.h"
#include "api/status.h"
#include "apiserver/admission/admission_metrics.h"
#include "apiserver/admission/mutating_policies.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/admission/policies.h"
#include "apiserver/admission/service_index.h"
#include "apiserver/admission/static_manifests.h"
#include "apiserver/admission/webhooks.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/custom/definitions.h"
#include "apiserver/auth/reviews.h"
#include "base/clock.h"
#include "base/log.h"
#include "apiserver/admission/undecrypted.h"

namespace apiserver {

namespace core = api::core;

namespace {

constexpr std::string_view kNeeded = "NamespaceLifecycle";
// Upstream's that would change nothing here.
constexpr std::string_view kIdle[] = {"AlwaysAdmit", "JobValidation", "NamespaceExists",
                                      "PodGroupProtection", "PodGroupWorkloadExists"};
// These do nothing while their gate is off.
constexpr std::pair<std::string_view, api::FeatureGate> kGatedPlugins[] = {
    {"MutatingAdmissionPolicy", api::FeatureGate("MutatingAdmissionPolicy")},
    {"NodeDeclaredFeatureValidator", api::FeatureGate("NodeDeclaredFeatures")},
    {"PodTopologyLabels", api::FeatureGate("PodTopologyLabelsAdmission")}};
// Upstream's that are always off here.
constexpr std::string_view kMissing[] = {
    "AlwaysDeny",

    "ImagePolicyWebhook", "LimitPodHardAntiAffinityTopology", "NamespaceAutoProvision"};

}  // namespace

bool is_unimplemented_plugin(std::string_view name) {
    return std::ranges::count(kMissing, name) > 0;
}

std::set<std::string_view> known_plugins() {
    std::set<std::string_view> known{"MutatingAdmissionPolicy", "MutatingAdmissionWebhook",
                                     "ValidatingAdmissionPolicy", "ValidatingAdmissionWebhook"};
    for (const Plugin& plugin : all_plugins())
        if (!plugin.name.empty()) known.insert(plugin.name);
    known.insert(std::begin(kIdle), std::end(kIdle));
    known.insert(std::begin(kMissing), std::end(kMissing));
    return known;
}

const std::string& name_in_errors(const api::Message& object) {
    const auto& m = api::meta_of(object);
    return m.name().empty() ? m.generatename() : m.name();
}

bool is_control_plane_write(const AdmittedWrite& write, const WriteContext& context) {
    static const std::set<std::string> kBootstrapped{"namespaces",
                                                     "services",
                                                     "endpoints",
                                                     "configmaps",
                                                     "leases.coordination.k8s.io",
                                                     "endpointslices.discovery.k8s.io",
                                                     "servicecidrs.networking.k8s.io",
                                                     "priorityclasses.scheduling.k8s.io"};
    const User& user = context.user;
    const api::ResourceInfo& resource = *write.asked;
    if (resource.group == "coordination.k8s.io" && !context.is_own)
        return write.namespace_name == "kube-system" &&
               (write.name == "kube-controller-manager" || write.name == "kube-scheduler") &&
               (user.name == "system:" + write.name || user.in_group(kMastersGroup));
    // The API server writes pods only to carry out an Eviction, which has been admitted.
    const bool is_eviction_step = resource.qualified() == "pods" &&
                                  (write.object == nullptr || write.subresource == "status");
    return context.is_own &&
           (resource.group == "rbac.authorization.k8s.io" || is_eviction_step ||
            kBootstrapped.contains(resource.qualified()));
}

struct Admission::Latencies {
    using Of = AdmissionLatency::Of;
    static constexpr auto kMutating = AdmissionPhase::kMutating;
    static constexpr auto kValidating = AdmissionPhase::kValidating;

    AdmissionLatency mutating{Of::kStep, kMutating};
    AdmissionLatency validating{Of::kStep, kValidating};
    AdmissionLatency mutating_policies{Of::kController, kMutating, "MutatingAdmissionPolicy"};
    AdmissionLatency mutating_webhooks{Of::kController, kMutating, "MutatingAdmissionWebhook"};
    AdmissionLatency validating_policies{Of::kController, kValidating, "ValidatingAdmissionPolicy"};
    AdmissionLatency validating_webhooks{Of::kController, kValidating,
                                         "ValidatingAdmissionWebhook"};
    std::vector<AdmissionLatency> plugins;  // in the order of all_plugins()
};

Admission::Admission(Registry& registry)
    : config(std::make_shared<AdmissionConfig>()),
      registry_(registry),
      latencies_(std::make_unique<Latencies>()),
      services_(std::make_unique<ServiceIndex>(registry.caches())),
      webhooks_(std::make_unique<Webhooks>(registry)),
      mutating_policies_(std::make_unique<MutatingPolicies>(registry)),
      policies_(std::make_unique<Policies>(registry)) {
    for (const auto& resource : api::all_resources())
        if (resource.group == "admissionregistration.k8s.io")
            configurations_.insert(&registry.caches().of(resource));
    for (const Plugin& plugin : all_plugins()) {
        if (plugin.is_optional || !api::has_admission_plugin(plugin.name))
            disabled_.emplace(plugin.name);
        latencies_->plugins.emplace_back(
            AdmissionLatency::Of::kController,
            plugin.at_end ? AdmissionPhase::kValidating : AdmissionPhase::kMutating, plugin.name);
    }
}

Admission::~Admission() = default;

base::Status Admission::choose(const std::vector<std::string>& enabled,
                               const std::vector<std::string>& disabled) {
    const auto known = known_plugins();
    for (const auto& [flag, names] : {std::pair("--enable-admission-plugins", &enabled),
                                      {"--disable-admission-plugins", &disabled}})
        for (const auto& name : *names)
            if (!known.contains(name))
                return base::invalid_argument(
                    fmt::format("{}: unknown plugin {}; the known plugins are {}", flag, name,
                                fmt::join(known, ", ")));
    for (const auto& name : disabled) {
        if (name == kNeeded)
            return base::invalid_argument(fmt::format(
                "--disable-admission-plugins: {} is required and cannot be disabled", name));
        disabled_.insert(name);
    }
    for (const auto& name : enabled) {
        if (name == "EventRateLimit" && !config->event_limiter)
            return base::invalid_argument(
                "--enable-admission-plugins: EventRateLimit requires limits in "
                "--admission-control-config-file");
        if (name == "PodTolerationRestriction" && !config->tolerations_status)
            return config->tolerations_status.error().with_context(
                "--admission-control-config-file: plugin " + name);
        if (name == "PodNodeSelector" && !config->node_selectors)
            return config->node_selectors.error().with_context(
                "--admission-control-config-file: plugin " + name);
        if (is_unimplemented_plugin(name))
            return base::invalid_argument(
                fmt::format("--enable-admission-plugins: {} is not implemented", name));
        disabled_.erase(name);
    }
    for (const auto& [name, gate] : kGatedPlugins)
        if (!api::is_enabled(gate)) disabled_.emplace(name);
    if (config->event_limiter && disabled_.contains("EventRateLimit"))
        LOG_WARN("apiserver",
                 "the limits for EventRateLimit in --admission-control-config-file have no effect: "
                 "add the plugin to --enable-admission-plugins");
    for (const auto& [name, directory] : config->manifest_directories)
        if (disabled_.contains(name))
            LOG_WARN("apiserver", "the manifests in {} have no effect, because {} is disabled",
                     directory, name);
    plugins_by_type_.clear();
    return {};
}

const api::ResourceInfo* Admission::find_kind(std::string_view api_version,
                                              std::string_view kind) const {
    const auto* built_in = api::find_kind(api_version, kind);
    if (built_in != nullptr && api::is_served(*built_in)) return built_in;
    return definitions == nullptr ? nullptr : definitions->find_kind(api_version, kind);
}

bool Admission::asks_others(const AdmittedWrite& write) const {
    return webhooks_->may_see(write);
}

StaticManifests::Objects Admission::static_objects() const {
    return manifests != nullptr ? manifests->objects() : nullptr;
}

bool Admission::is_configured() const {
    if (manifests != nullptr) return true;
    return std::ranges::any_of(configurations_, [](const auto* cache) {
        return !cache->objects().empty() || !cache->is_decrypted();
    });
}

const std::vector<const Plugin*>& Admission::plugins_for(const api::Message& object) {
    const auto [entry, is_new] = plugins_by_type_.try_emplace(object.GetDescriptor());
    if (is_new)
        for (const Plugin& plugin : all_plugins())
            if ((plugin.of == nullptr || plugin.of == entry->first) && enabled(plugin.name))
                entry->second.push_back(&plugin);
    return entry->second;
}

base::Task<void> Admission::ask_plugins(const api::ResourceInfo& resource,
                                        const AdmittedWrite& write, const WriteContext& context,
                                        bool at_end) {
    AccessChecks checks(registry_.authorizer());
    const Admitting admitting{registry_, resource, write, context, checks};
    for (const Plugin* plugin : plugins_for(admitting.subject())) {
        if (plugin->at_end != at_end || !plugin->looks_at(write)) continue;
        if (!at_end && !plugin->shares_spec) write.unshare_spec();
        const auto began = base::steady_now();
        base::Status admitted;
        do {
            if (checks.is_pending()) co_await checks.resolve();
            CO_TRY_VOID(check_plugin_inputs(registry_.caches(), write));
            if (plugin->admit != nullptr)
                admitted = plugin->admit(admitting);
            else
                admitted = co_await plugin->admit_later(admitting);
        } while (checks.is_pending());
        const auto index = static_cast<std::size_t>(plugin - all_plugins().data());
        if (!plugin->name.empty()) latencies_->plugins[index].observe(write, !admitted, began);
        if (!admitted) co_return admitted;
    }
    co_return base::Status();
}

namespace {

// Adds its lifetime to the request's webhook time.
class WebhookStopwatch {
  public:
    explicit WebhookStopwatch(const WriteContext& context) : total_(context.webhook_time) {}
    ~WebhookStopwatch() {
        if (total_ != nullptr) *total_ += base::steady_now() - began_;
    }
    WebhookStopwatch(const WebhookStopwatch&) = delete;
    WebhookStopwatch& operator=(const WebhookStopwatch&) = delete;

  private:
    std::chrono::nanoseconds* total_;
    base::SteadyTime began_ = base::steady_now();
};

}  // namespace

struct Admission::Rounds {
    MutatingPolicies::Round of_policies;
    Webhooks::Round of_webhooks;
};

base::Task<bool> Admission::mutate(AdmittedWrite write, Rounds* rounds,
                                   const WriteContext& context) {
    bool again = false;
    if (enabled("MutatingAdmissionPolicy")) {
        CO_TRY_VOID(check_policies_known(registry_.caches(), write));
        const auto began = base::steady_now();
        auto mutated = co_await mutating_policies_->mutate(write, &rounds->of_policies, context);
        latencies_->mutating_policies.observe(write, !mutated, began);
        CO_TRY(again, std::move(mutated));
    }
    if (enabled("MutatingAdmissionWebhook")) {
        CO_TRY_VOID(check_webhooks_known(registry_.caches(), write));
        const auto began = base::steady_now();
        const WebhookStopwatch stopwatch(context);
        auto mutated = co_await webhooks_->mutate(write, &rounds->of_webhooks, context);
        latencies_->mutating_webhooks.observe(write, !mutated, began);
        CO_TRY(const bool more, std::move(mutated));
        again = again || more;
    }
    co_return again;
}

base::Task<void> Admission::admit(const api::ResourceInfo& resource, AdmittedWrite write,
                                  const WriteContext& context) {
    const auto began = base::steady_now();
    auto admitted = co_await run_mutating(resource, write, context);
    latencies_->mutating.observe(write, !admitted, began);
    co_return admitted;
}

base::Task<void> Admission::run_mutating(const api::ResourceInfo& resource,
                                         const AdmittedWrite& write, const WriteContext& context) {
    Rounds rounds;
    for (bool again = true; again;) {
        CO_TRY_VOID(co_await ask_plugins(resource, write, context, false));
        if (!is_configured() || is_control_plane_write(write, context)) break;
        CO_TRY(again, co_await mutate(write, &rounds, context));
    }
    if (!write.object || resource.group != "rbac.authorization.k8s.io") co_return base::Status();
    // Of what the webhooks have made of it.
    AccessChecks checks(registry_.authorizer());
    const auto check = [&] {
        return registry_.authorizer().rbac().confirm_no_escalation(
            context.user, *write.object, write.old.get(),
            [&](const auto& request) { return checks.authorize(context.user, request).allowed; });
    };
    co_return co_await checks.run(check);
}

bool Admission::may_defer_claims(const AdmittedWrite& write) {
    if (write.object->GetDescriptor() != core::Service::descriptor()) return false;
    const auto& quotas = *api::find_kind("v1", "ResourceQuota");
    bool has_quota = false;
    const auto note = [&](const CachedPtr&) { return has_quota = true; };
    registry_.caches().of(quotas).for_each(quotas.storage_key(write.namespace_name, ""), note);
    return !has_quota && !asks_others(write);
}

base::Task<Reserved> Admission::reserve(const AdmittedWrite& write, const WriteContext& context,
                                        DeferredClaims* deferred) {
    if (write.object->GetDescriptor() == core::Service::descriptor() && write.subresource.empty())
        co_return co_await allocate_service(registry_, write.object, write.old, context.dry_run,
                                            deferred);
    co_return Reserved();
}

base::Task<void> Admission::confirm(const api::ResourceInfo& resource, AdmittedWrite write,
                                    const WriteContext& context) {
    const auto began = base::steady_now();
    auto confirmed = co_await run_validating(resource, write, context);
    latencies_->validating.observe(write, !confirmed, began);
    co_return confirmed;
}

base::Task<void> Admission::run_validating(const api::ResourceInfo& resource,
                                           const AdmittedWrite& write,
                                           const WriteContext& context) {
    if (is_configured() && !is_control_plane_write(write, context)) {
        CO_TRY_VOID(co_await ask_others(write, context));
        // Webhooks take time, in which other workers may have changed what the plugins read.
        if (registry_.caches().lags()) CO_TRY_VOID(co_await registry_.caches().catch_up());
    }
    // Quotas are charged for what nobody refuses any more.
    co_return co_await ask_plugins(resource, write, context, true);
}

base::Task<void> Admission::ask_others(AdmittedWrite write, const WriteContext& context) {
    if (enabled("ValidatingAdmissionPolicy")) {
        CO_TRY_VOID(check_policies_known(registry_.caches(), write));
        const auto began = base::steady_now();
        auto judged = co_await policies_->judge(write, context);
        latencies_->validating_policies.observe(write, !judged, began);
        if (!judged) co_return judged;
    }
    if (!enabled("ValidatingAdmissionWebhook")) co_return base::Status();
    CO_TRY_VOID(check_webhooks_known(registry_.caches(), write));
    const auto began = base::steady_now();
    const WebhookStopwatch stopwatch(context);
    auto validated = co_await webhooks_->validate(write, context);
    latencies_->validating_webhooks.observe(write, !validated, began);
    co_return validated;
}

base::Task<void> Admission::admit_request(AdmittedWrite request, const WriteContext& context) {
    CHECK(request.object != nullptr && request.old == nullptr);
    if (!is_review(*request.asked)) CO_TRY_VOID(check_plugin_inputs(registry_.caches(), request));
    AccessChecks checks(registry_.authorizer());
    const Admitting admitting{registry_, *request.asked, request, context, checks};
    if (std::string_view(request.operation) == "CREATE" && !is_review(*request.asked))
        CO_TRY_VOID(co_await check_namespace(admitting));
    const auto check = [&] { return admit_node_request(registry_, checks, context.user, request); };
    if (enabled("NodeRestriction") && !is_review(*request.asked))
        CO_TRY_VOID(co_await checks.run(check));
    Rounds rounds;
    for (bool again = is_configured(); again;) {
        CO_TRY(again, co_await mutate(request, &rounds, context));
    }
    co_return base::Status();
}

base::Task<void> Admission::confirm_request(AdmittedWrite request, const WriteContext& context) {
    if (!is_configured()) co_return base::Status();
    co_return co_await ask_others(std::move(request), context);
}

base::Awaitable<void> Admission::release(Reserved reserved, api::ObjectPtr holder) {
    if (holder)
        for (const auto& key : reserved_by(*holder))
            reserved.erase(key);
    // A transaction takes only so many operations.
    constexpr int kAtOnce = 100;
    for (auto key = reserved.begin(); key != reserved.end();) {
        etcdserverpb::TxnRequest txn;
        for (; txn.success_size() < kAtOnce && key != reserved.end(); ++key)
            txn.add_success()->mutable_request_delete_range()->set_key(*key);
        auto released = co_await registry_.store().txn(std::move(txn));
        if (!released)
            LOG_WARN("apiserver",
                     "cannot release {} and the other reserved cluster IPs or node ports: {}",
                     *reserved.begin(), released.error().message);
    }
    if (!reserved.empty()) (void)co_await release_in_bitmap(registry_.store(), std::move(reserved));
}

}  // namespace apiserver
