#include "controllers/nodes/resource_claims.h"

#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "api/status.h"
#include "api/util.h"
#include "api/client/write_barrier.h"
#include "controllers/pod_util.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

using api::core::Pod;
using devices::ResourceClaim;
using devices::ResourceClaimTemplate;

constexpr int kWorkers = 10;
constexpr const char* kMadeFor = "resource.kubernetes.io/pod-claim-name";
constexpr const char* kFinalizer = "resource.kubernetes.io/delete-protection";
constexpr const char* kByTemplate = "claim template";
constexpr const char* kByDeviceClaim = "device claim";
// As many as the API takes.
constexpr int kMaxConsumers = 256;

// Whether none of its containers runs or ever will.
bool is_done(const Pod& pod) {
    return api::is_terminal(pod) || (api::is_deleting(pod) && pod.spec().nodename().empty());
}

bool is_for(const devices::ResourceClaimConsumerReference& consumer, const Pod& pod) {
    return consumer.uid() == pod.metadata().uid();
}

base::Error not_its_own(const Pod& pod, const std::string& claim) {
    return base::invalid_argument(
        fmt::format("ResourceClaim {0}/{1} was not created for pod {0}/{2} (pod is not owner)",
                    pod.metadata().namespace_(), claim, pod.metadata().name()));
}

class ResourceClaims final : public api::Controller {
  public:
    ResourceClaims(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                   api::EventRecorder& events)
        : Controller("resourceclaim-controller", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          pods_(informers.of<Pod>()),
          claims_(informers.of<ResourceClaim>()),
          templates_(informers.of<ResourceClaimTemplate>()) {
        add_indexes();
        claims_.index_by_controller();
        pods_.on_change([this](const auto& before, const auto& now) {
            on_pod(api::as<Pod>(now != nullptr ? *now : *before), now == nullptr);
        });
        templates_.on_change([this](const auto&, const auto& now) {
            if (now != nullptr) wake_pods(kByTemplate, api::key_of(*now));
        });
        claims_.on_change([this](const auto& before, const auto& now) {
            const std::string key = api::key_of(now != nullptr ? *now : *before);
            if (now != nullptr) queue().add(kClaim + key);
            wake_pods(kByDeviceClaim, key);
        });
    }

  private:
    inline static const std::string kClaim = "c|";
    inline static const std::string kPod = "p|";

    void add_indexes() {
        pods_.add_index(kByTemplate, [](const api::Message& object) {
            const auto& pod = api::as<Pod>(object);
            std::vector<std::string> out;
            for (const auto& claim : pod.spec().resourceclaims())
                if (claim.has_resourceclaimtemplatename())
                    out.push_back(api::key_of(pod.metadata().namespace_(),
                                              claim.resourceclaimtemplatename()));
            return out;
        });
        pods_.add_index(kByDeviceClaim, [](const api::Message& object) {
            const auto& pod = api::as<Pod>(object);
            std::vector<std::string> out;
            for (const auto& claim : pod.spec().resourceclaims())
                if (const auto of = claim_of(pod, claim); of.state == PodClaim::State::kNamed)
                    out.push_back(api::key_of(pod.metadata().namespace_(), of.name));
            return out;
        });
    }

    void wake_pods(const char* index, const std::string& key) {
        for (const auto& pod : pods_.by_index(index, key))
            queue().add(kPod + api::key_of(*pod));
    }

    void on_pod(const Pod& pod, bool is_gone) {
        const std::string& ns = pod.metadata().namespace_();
        const auto& extended = pod.status().extendedresourceclaimstatus().resourceclaimname();
        if (pod.spec().resourceclaims().empty() && extended.empty()) return;
        if (is_gone || is_done(pod)) {
            for (const auto& claim : pod.spec().resourceclaims())
                if (const auto of = claim_of(pod, claim); of.state == PodClaim::State::kNamed)
                    queue().add(kClaim + api::key_of(ns, of.name));
            if (!extended.empty()) queue().add(kClaim + api::key_of(ns, extended));
        }
        if (!is_gone && !api::is_deleting(pod)) queue().add(kPod + api::key_of(pod));
    }

    base::Task<void> reconcile(std::string key) override {
        const std::string name = key.substr(kPod.size());
        if (key.starts_with(kClaim)) {
            const auto claim = claims_.get_as<ResourceClaim>(name);
            if (claim == nullptr) co_return base::Status();
            co_return co_await free_claim(claim);
        }
        const auto pod = pods_.get_as<Pod>(name);
        if (pod == nullptr || api::is_deleting(*pod) || is_done(*pod)) co_return base::Status();
        CO_TRY_VOID(co_await make_claims(pod));
        // Of a pod that has none yet, the scheduler does this.
        if (!pod->spec().nodename().empty()) co_return co_await reserve_claims(pod);
        co_return base::Status();
    }

    // --- pods

    base::Task<void> make_claims(api::Ptr<Pod> pod) {
        std::map<std::string, std::string> made;
        for (const auto& claim : pod->spec().resourceclaims()) {
            auto name = co_await make_claim(pod, claim);
            if (!name) {
                events_.warning(
                    *pod, "FailedResourceClaimCreation",
                    fmt::format("PodResourceClaim {}: {}", claim.name(), name.error().message));
                co_return name.error();
            }
            if (!name->empty()) made[claim.name()] = std::move(*name);
        }
        if (made.empty()) co_return base::Status();
        // An apply removes the entries of earlier applies that it does not repeat.
        for (const auto& known : pod->status().resourceclaimstatuses())
            if (known.has_resourceclaimname()) made.try_emplace(known.name(), known.resourceclaimname());
        boost::json::array list;
        for (const auto& [claim, name] : made)
            list.push_back(boost::json::object{{"name", claim}, {"resourceClaimName", name}});
        const auto& meta = pod->metadata();
        const boost::json::value body{{"apiVersion", "v1"},
                                      {"kind", "Pod"},
                                      {"metadata", {{"name", meta.name()}, {"uid", meta.uid()}}},
                                      {"status", {{"resourceClaimStatuses", list}}}};
        api::ForcedApply statuses{meta.namespace_(), meta.name(), "status",
                                  "ResourceClaimController", api::json_text(body)};
        CO_TRY_VOID(co_await client_->apply(api::resource_of<Pod>(), std::move(statuses)));
        co_return base::Status();
    }

    // Answers the name of one that the pod's status does not have yet; "" when there is none.
    base::Task<std::string> make_claim(api::Ptr<Pod> pod, api::core::PodResourceClaim claim) {
        const std::string& ns = pod->metadata().namespace_();
        const PodClaim known = claim_of(*pod, claim);
        if (known.state == PodClaim::State::kUnneeded || !claim.has_resourceclaimtemplatename())
            co_return std::string();
        if (known.state == PodClaim::State::kNamed) {
            auto there = claims_.get_as<ResourceClaim>(api::key_of(ns, known.name));
            if (there == nullptr) {
                // The cache may lag; a second claim would replace one that may be in use.
                recheck_uncached(queue(), kPod + api::key_of(*pod));
                const auto live = co_await client_->get<ResourceClaim>(ns, known.name);
                if (!live && !api::is_not_found(live.error())) co_return live.error();
                if (live) there = *live;
            }
            if (there != nullptr && api::is_controlled_by(*there, pod->metadata().uid()))
                co_return std::string();
        }
        // One that was made just before the status could be written.
        for (const auto& own : controlled_by(claims_, *pod))
            if (api::annotation(*own, kMadeFor) == claim.name())
                co_return api::meta_of(*own).name();
        const std::string& from = claim.resourceclaimtemplatename();
        const auto of = templates_.get_as<ResourceClaimTemplate>(api::key_of(ns, from));
        if (of == nullptr)
            co_return api::not_found("resourceclaimtemplate.resource.k8s.io", from)
                .with_context("resource claim template \"" + from + "\"");
        CO_TRY(const auto made, co_await client_->create<ResourceClaim>(
                                    claim_from_template(*pod, claim.name(), *of)));
        claims_.barrier().wrote(queue(), kPod + api::key_of(*pod), *made);
        co_return made->metadata().name();
    }

    // Of a pod that came to its node without the scheduler.
    base::Task<void> reserve_claims(api::Ptr<Pod> pod) {
        for (const auto& claim : pod->spec().resourceclaims()) {
            const PodClaim known = claim_of(*pod, claim);
            if (known.state != PodClaim::State::kNamed) continue;
            const auto there = claims_.get_as<ResourceClaim>(
                api::key_of(pod->metadata().namespace_(), known.name));
            if (there == nullptr) continue;
            if (known.is_generated && !api::is_controlled_by(*there, pod->metadata().uid()))
                co_return not_its_own(*pod, known.name);
            const auto& consumers = there->status().reservedfor();
            const bool has_it = std::any_of(consumers.begin(), consumers.end(),
                                            [&](const auto& c) { return is_for(c, *pod); });
            if (!there->status().has_allocation() || has_it || consumers.size() >= kMaxConsumers)
                continue;
            auto next = api::copy(*there);
            auto* consumer = next->mutable_status()->add_reservedfor();
            consumer->set_resource("pods");
            consumer->set_name(pod->metadata().name());
            consumer->set_uid(pod->metadata().uid());
            CO_TRY_VOID(co_await client_->update_status<ResourceClaim>(std::move(next)));
        }
        co_return base::Status();
    }

    // --- claims

    base::Task<void> free_claim(api::Ptr<ResourceClaim> claim) {
        auto next = api::copy(*claim);
        auto* consumers = next->mutable_status()->mutable_reservedfor();
        for (int i = consumers->size() - 1; i >= 0; --i) {
            CO_TRY(const bool needs,
                   co_await needs_it(api::key_of(*claim), consumers->Get(i)));
            if (!needs) consumers->DeleteSubrange(i, 1);
        }
        const bool changed = consumers->size() < claim->status().reservedfor_size();
        const bool ends = consumers->empty() && (changed || api::is_deleting(*claim));
        const bool is_ours = api::has_finalizer(*claim, kFinalizer);
        // What nobody uses any more may be given to a pod on another node.
        if (ends && is_ours) {
            next->mutable_status()->clear_allocation();
            next->mutable_status()->clear_devices();  // valid only for allocated devices
        }
        api::Ptr<ResourceClaim> now = claim;
        if (!api::same(next->status(), claim->status())) {
            CO_TRY(now, co_await client_->update_status<ResourceClaim>(std::move(next)));
        }
        if (ends && is_ours && !now->status().has_allocation()) {
            auto free = api::copy(*now);
            api::remove_finalizer(free.get(), kFinalizer);
            CO_TRY_VOID(co_await client_->update<ResourceClaim>(std::move(free)));
        }
        if (now->status().reservedfor().empty()) co_return co_await drop_unused(now);
        co_return base::Status();
    }

    base::Task<bool> needs_it(std::string claim_key,
                              devices::ResourceClaimConsumerReference consumer) {
        if (!consumer.apigroup().empty() || consumer.resource() != "pods") co_return true;
        const std::string namespace_name = api::split_key(claim_key).namespace_name;
        auto pod = pods_.get_as<Pod>(api::key_of(namespace_name, consumer.name()));
        if (pod == nullptr || !is_for(consumer, *pod)) {
            // The scheduler may know one that is not in the cache yet.
            auto fresh = co_await client_->get<Pod>(namespace_name, consumer.name());
            if (!fresh && !api::is_not_found(fresh.error())) co_return fresh.error();
            if (!fresh) co_return false;
            pod = std::move(*fresh);
            recheck_uncached(queue(), kClaim + claim_key);
        }
        co_return is_for(consumer, *pod) && !is_done(*pod);
    }

    // A pod that has ended may stay for long; what was made for it need not.
    base::Task<void> drop_unused(api::Ptr<ResourceClaim> claim) {
        const auto* owner = api::controller_of(*claim);
        if (owner == nullptr || owner->kind() != "Pod" || api::is_deleting(*claim))
            co_return base::Status();
        const auto pod =
            pods_.get_as<Pod>(api::key_of(claim->metadata().namespace_(), owner->name()));
        if (pod == nullptr || (pod->metadata().uid() == owner->uid() && !is_done(*pod)))
            co_return base::Status();
        const auto gone = co_await client_->remove_exactly(*claim);
        if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& pods_;
    api::Informer& claims_;
    api::Informer& templates_;
};

}  // namespace

PodClaim claim_of(const Pod& pod, const api::core::PodResourceClaim& claim) {
    PodClaim out;
    if (claim.has_resourceclaimname()) {
        out.state = PodClaim::State::kNamed;
        out.name = claim.resourceclaimname();
        return out;
    }
    for (const auto& known : pod.status().resourceclaimstatuses()) {
        if (known.name() != claim.name()) continue;
        out.state =
            known.has_resourceclaimname() ? PodClaim::State::kNamed : PodClaim::State::kUnneeded;
        out.name = known.resourceclaimname();
        out.is_generated = true;
    }
    return out;
}

std::shared_ptr<ResourceClaim> claim_from_template(const Pod& pod, const std::string& claim,
                                                   const ResourceClaimTemplate& from) {
    constexpr std::size_t kLongest = 57;  // so that the random letters fit into a label
    auto out = std::make_shared<ResourceClaim>();
    auto* m = out->mutable_metadata();
    const std::string& name = pod.metadata().name();
    std::string base = name + "-" + claim + "-";
    if (const std::size_t length = base.size(); length > kLongest)
        base = name.substr(0, name.size() * kLongest / length) + "-" +
               claim.substr(0, claim.size() * kLongest / length);
    m->set_namespace_(pod.metadata().namespace_());
    m->set_generatename(base);
    *m->mutable_labels() = from.spec().metadata().labels();
    *m->mutable_annotations() = from.spec().metadata().annotations();
    (*m->mutable_annotations())[kMadeFor] = claim;
    *m->add_ownerreferences() = api::controller_ref(pod);
    *out->mutable_spec() = from.spec().spec();
    return out;
}

std::unique_ptr<api::Controller> make_resource_claims(base::Loop& loop,
                                                      std::shared_ptr<api::Client> client,
                                                      api::Informers& informers,
                                                      api::EventRecorder& events) {
    return std::make_unique<ResourceClaims>(loop, std::move(client), informers, events);
}

}  // namespace controllers
