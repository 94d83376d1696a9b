#include "controllers/nodes/device_eviction.h"

#include <fmt/format.h>

#include <map>
#include <set>

#include "api/conditions.h"
#include "api/device_taints.h"
#include "api/status.h"
#include "api/util.h"
#include "controllers/patches.h"
#include "controllers/pod_util.h"

namespace controllers {
namespace {

using api::core::Pod;
using api::devices::DeviceTaint;
using api::devices::ResourceClaim;
using api::devices::ResourceSlice;
using Rule = api::devices::DeviceTaintRule;
using Allocated = api::devices::DeviceRequestAllocationResult;

constexpr const char* kByPool = "pool";
constexpr const char* kNoExecute = "NoExecute";
constexpr base::Millis kCountEvery{1000};

template <class T>
std::string pool_key(const T& of, const std::string& pool) {
    return of.driver() + "/" + pool;
}

const auto& devices_of(const ResourceClaim& claim) {
    return claim.status().allocation().devices().results();
}

bool selects(const Rule& rule, const Allocated& device) {
    return api::is_for(rule, device.driver(), device.pool(), device.device());
}

// When the pods that use the device must go; max(): never.
WallTime end_of_use(const Allocated& device, const DeviceTaint& taint) {
    constexpr std::int64_t kLongest = std::int64_t{100} * 365 * 24 * 3600;
    if (taint.effect() != kNoExecute) return WallTime::max();
    std::optional<std::int64_t> seconds;
    for (const auto& toleration : device.tolerations()) {
        if (!api::tolerates(toleration, taint)) continue;
        if (!toleration.has_tolerationseconds()) return WallTime::max();
        seconds =
            std::clamp<std::int64_t>(toleration.tolerationseconds(), 0, seconds.value_or(kLongest));
    }
    return api::from_time(taint.timeadded()) + std::chrono::seconds(seconds.value_or(0));
}

std::string counted(std::size_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string namespaces_of(const std::set<PodPtr>& pods) {
    std::set<std::string_view> names;
    for (const auto& pod : pods)
        names.insert(pod->metadata().namespace_());
    return counted(names.size(), names.size() == 1 ? "namespace" : "different namespace");
}

// Keys are those of claims, and the names of rules, which have no slash.
class DeviceEviction final : public api::Controller {
  public:
    DeviceEviction(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                   api::EventRecorder& events)
        : Controller("device-taint-eviction", loop, 2),
          client_(std::move(client)),
          events_(events),
          claims_(informers.of<ResourceClaim>()),
          slices_(informers.of<ResourceSlice>()),
          rules_(informers.of<Rule>()),
          pods_(informers.of<Pod>()) {
        const auto pool_of = [](const api::Message& slice) {
            const auto& spec = api::as<ResourceSlice>(slice).spec();
            return pool_key(spec, spec.pool().name());
        };
        slices_.add_index(kByPool, [=](const auto& slice) { return std::vector{pool_of(slice)}; });
        claims_.add_index(kByPool, [](const auto& claim) {
            std::set<std::string> pools;
            for (const auto& device : devices_of(api::as<ResourceClaim>(claim)))
                pools.insert(pool_key(device, device.pool()));
            return std::vector(pools.begin(), pools.end());
        });
        watch_own(claims_);
        slices_.on_change([this, pool_of](const auto& before, const auto& now) {
            wake(claims_.by_index(kByPool, pool_of(now != nullptr ? *now : *before)));
        });
        rules_.on_change([this](const auto& before, const auto& now) {
            if (now == nullptr) return void(evicted_.erase(api::key_of(*before)));
            if (before != nullptr &&
                api::meta_of(*before).generation() == api::meta_of(*now).generation())
                return;
            queue().add(api::key_of(*now));
            wake(claims_.list());
        });
    }

  private:
    void wake(const std::vector<api::ObjectPtr>& claims) {
        for (const auto& claim : claims)
            queue().add(api::key_of(*claim));
    }

    base::Task<void> reconcile(std::string key) override {
        if (const auto rule = rules_.get_as<Rule>(key)) co_return co_await report(rule);
        const auto claim = claims_.get_as<ResourceClaim>(key);
        if (claim == nullptr || claim->status().reservedfor().empty()) co_return base::Status();
        WallTime end = WallTime::max();
        for (const auto& device : devices_of(*claim))
            for (const auto* taint : taints_of(device))
                end = std::min(end, end_of_use(device, *taint));
        if (end == WallTime::max()) co_return base::Status();
        const auto rules = evicting_rules(*claim);
        for (const auto& name : rules)
            queue().add_after(name, kCountEvery);
        const auto left = std::chrono::ceil<base::Millis>(end - api::wall_now());
        // Also afterwards: a pod that it is reserved for may not be bound yet.
        queue().add_after(key, std::max(left, kCountEvery));
        if (left > base::Millis(0)) co_return base::Status();
        base::Status out;
        for (const auto& pod : users_of(*claim)) {
            // One pod that cannot be evicted must not protect the others.
            const auto evicted = co_await evict(pod);
            if (!evicted) {
                out = evicted;
                continue;
            }
            for (const auto& name : rules)
                if (rules_.get(name) != nullptr) ++evicted_[name];
        }
        co_return out;
    }

    // The names of the rules that evict the claim's pods, now or later.
    std::set<std::string> evicting_rules(const ResourceClaim& claim) const {
        std::set<std::string> out;
        for (const auto& rule : api::Informer::all_as<Rule>(rules_.list()))
            for (const auto& device : devices_of(claim))
                if (selects(*rule, device) &&
                    end_of_use(device, rule->spec().taint()) != WallTime::max())
                    out.insert(rule->metadata().name());
        return out;
    }

    std::int64_t newest_generation(const std::string& pool) const {
        std::int64_t newest = 0;
        for (const auto& slice : slices_.by_index(kByPool, pool))
            newest = std::max(newest, api::as<ResourceSlice>(*slice).spec().pool().generation());
        return newest;
    }

    // They point into the caches.
    std::vector<const DeviceTaint*> taints_of(const Allocated& device) const {
        std::vector<const DeviceTaint*> out;
        const auto slices = api::Informer::all_as<ResourceSlice>(
            slices_.by_index(kByPool, pool_key(device, device.pool())));
        const std::int64_t newest = newest_generation(pool_key(device, device.pool()));
        for (const auto& slice : slices)
            for (const auto& offered : slice->spec().devices())
                if (slice->spec().pool().generation() == newest &&
                    offered.name() == device.device())
                    for (const auto& taint : offered.taints())
                        out.push_back(&taint);
        for (const auto& rule : api::Informer::all_as<Rule>(rules_.list()))
            if (selects(*rule, device)) out.push_back(&rule->spec().taint());
        return out;
    }

    Pods users_of(const ResourceClaim& claim) const {
        Pods out;
        for (const auto& user : claim.status().reservedfor()) {
            auto pod = pods_.get_as<Pod>(api::key_of(claim.metadata().namespace_(), user.name()));
            if (pod != nullptr && pod->metadata().uid() == user.uid() && is_active(*pod) &&
                !pod->spec().nodename().empty())
                out.push_back(std::move(pod));
        }
        return out;
    }

    base::Task<void> evict(PodPtr pod) {
        auto next = api::copy(*pod);
        set_disruption_target(next.get(), "DeletionByDeviceTaintManager",
                              "Device Taint manager: deleting due to NoExecute taint",
                              api::wall_now());
        CO_TRY_VOID(co_await patch_conditions(client_, *next));
        events_.normal(*pod, "DeviceTaintManagerEviction", "Marking for deletion");
        co_return co_await client_->remove_exactly(*pod);
    }

    // If its effect were NoExecute.
    std::set<PodPtr> victims_of(const Rule& rule) const {
        DeviceTaint taint = rule.spec().taint();
        taint.set_effect(kNoExecute);
        std::set<PodPtr> out;
        for (const auto& claim : api::Informer::all_as<ResourceClaim>(claims_.list()))
            for (const auto& device : devices_of(*claim))
                if (selects(rule, device) && end_of_use(device, taint) != WallTime::max())
                    for (auto& pod : users_of(*claim))
                        out.insert(std::move(pod));
        return out;
    }

    std::string describe_selection(const Rule& rule) const {
        std::size_t published = 0;
        for (const auto& slice : api::Informer::all_as<ResourceSlice>(slices_.list())) {
            const auto& spec = slice->spec();
            if (spec.pool().generation() != newest_generation(pool_key(spec, spec.pool().name())))
                continue;
            for (const auto& device : spec.devices())
                if (api::is_for(rule, spec.driver(), spec.pool().name(), device.name()))
                    ++published;
        }
        std::size_t allocated = 0;
        for (const auto& claim : api::Informer::all_as<ResourceClaim>(claims_.list()))
            for (const auto& device : devices_of(*claim))
                if (selects(rule, device)) ++allocated;
        return fmt::format("{} selected. {} selected.", counted(published, "published device"),
                           counted(allocated, "allocated device"));
    }

    base::Task<void> report(api::Ptr<Rule> rule) {
        const std::string& name = rule->metadata().name();
        const std::string& effect = rule->spec().taint().effect();
        const auto victims = victims_of(*rule);
        const std::string pods = counted(victims.size(), "pod");
        const std::size_t evicted = evicted_[name];
        auto next = api::copy(*rule);
        const auto say = [&](const char* status, const char* reason, std::string message) {
            if (evicted > 0)
                message += (message.empty() ? "" : " ") + counted(evicted, "pod") +
                           " evicted since starting the controller.";
            auto* all = next->mutable_status()->mutable_conditions();
            api::set_condition(all, "EvictionInProgress", status, reason, message, api::wall_now());
            for (auto& condition : *all)
                if (condition.type() == "EvictionInProgress")
                    condition.set_observedgeneration(rule->metadata().generation());
        };
        if (effect == "None") {
            say("False", "NoEffect",
                fmt::format(
                    "{} {} would be evicted in {} if the effect was NoExecute. This information "
                    "will not be updated again. Recreate the DeviceTaintRule to trigger an update.",
                    describe_selection(*rule), pods, namespaces_of(victims)));
        } else if (effect != kNoExecute) {
            say("False", "OtherEffect", "Eviction only happens for the NoExecute effect.");
        } else if (victims.empty()) {
            say("False", evicted > 0 ? "Completed" : "NotStarted", "");
        } else {
            say("True", "PodsPendingEviction",
                fmt::format("{} need{} to be evicted in {}.", pods, victims.size() == 1 ? "s" : "",
                            namespaces_of(victims)));
            queue().add_after(name, kCountEvery);
        }
        if (!api::equivalent(rule->status(), next->status()))
            CO_TRY_VOID(co_await apply_condition(client_, *next, "EvictionInProgress", "device-taint-eviction-controller"));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& claims_;
    api::Informer& slices_;
    api::Informer& rules_;
    api::Informer& pods_;
    std::map<std::string, std::size_t> evicted_;  // pods evicted in this term, by rule
};

}  // namespace

std::unique_ptr<api::Controller> make_device_eviction(base::Loop& loop,
                                                      std::shared_ptr<api::Client> client,
                                                      api::Informers& informers,
                                                      api::EventRecorder& events) {
    return std::make_unique<DeviceEviction>(loop, std::move(client), informers, events);
}

}  // namespace controllers
