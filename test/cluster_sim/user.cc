#include "test/cluster_sim/user.h"

#include "api/patch/patch.h"
#include "api/status.h"
#include "api/util.h"
#include "test/cluster_sim/mutate.h"

namespace cluster_sim {

namespace json = boost::json;

constexpr const char* kHold = "example.com/hold";

void User::spare_existing() {
    for (const auto& [kind, objects] : state_.kinds())
        for (const auto& [key, object] : objects)
            if (kind != "Node" && key != kNamespace) spared_.insert(api::meta_of(*object).uid());
}

User::Target User::pick(const std::string& kind, base::Random* random) const {
    std::vector<Target> of_each_kind;
    for (const auto& [name, objects] : state_.kinds()) {
        if (kind == "any" ? name == "Namespace" || name == "Lease" : name != kind) continue;
        std::vector<api::ObjectPtr> candidates;
        for (const auto& [key, object] : objects)
            if (!spared_.contains(api::meta_of(*object).uid()) && !key.starts_with("kube-"))
                candidates.push_back(object);
        if (!candidates.empty())
            of_each_kind.push_back(
                {resource_named(name), candidates[random->below(candidates.size())]});
    }
    return of_each_kind.empty() ? Target() : of_each_kind[random->below(of_each_kind.size())];
}

json::value User::with_owner(json::value object, const Step& step, base::Random* random) const {
    const auto owner = pick(text_at(step, "owner"), random);
    if (!owner.object) return object;
    json::object patch;
    patch["metadata"].emplace_object()["ownerReferences"].emplace_array().push_back(
        json::object{{"apiVersion", owner.resource->api_version()},
                     {"kind", owner.resource->kind},
                     {"name", api::meta_of(*owner.object).name()},
                     {"uid", api::meta_of(*owner.object).uid()},
                     {"blockOwnerDeletion", random->chance(2, 3)}});
    return api::merge_patch(object, patch);
}

base::Awaitable<void> User::perform(Step step) {
    if (const auto done = co_await request(std::move(step)); !done)
        trace("the step fails: " + done.error().message);
}

base::Task<void> User::request(Step step) {
    base::Random random(number_at(step, "seed"));
    if (step.contains("apply")) co_return co_await apply(step, &random);
    std::string verb;
    for (const char* known : {"patch", "hold", "mutate", "evict", "delete", "replace"})
        if (step.contains(known)) verb = known;
    if (verb.empty()) violated("bad-story", "unknown step " + api::json_text(step));
    const Target target = pick(text_at(step, verb), &random);
    if (!target.object) co_return base::not_found("there is no such object");
    const auto& meta = api::meta_of(*target.object);
    if (verb == "patch")
        co_return co_await patch(target, with_owner(step["with"], step, &random),
                                 text_at(step, "subresource"));
    if (verb == "mutate") co_return co_await write_mutated(target, 1, &random);
    if (verb == "hold") {
        auto held = api::clone(*target.object);
        api::mutable_meta(held.get())->add_finalizers(kHold);
        CO_TRY_VOID(co_await client_->update(*target.resource, std::move(held)));
        co_return base::Status();
    }
    if (verb == "evict") {
        const auto eviction = std::make_shared<api::policy::Eviction>();
        eviction->mutable_metadata()->set_name(meta.name());
        CO_TRY_VOID(co_await evictor_->create_sub(*target.resource, meta.namespace_(), meta.name(),
                                                  "eviction", eviction));
        co_return base::Status();
    }
    api::DeleteOptions options;
    options.propagation_policy = text_at(step, "policy");
    if (step.contains("grace") || verb == "replace")
        options.grace_period_seconds = number_at(step, "grace");
    CO_TRY_VOID(
        co_await client_->remove(*target.resource, meta.namespace_(), meta.name(), options));
    if (verb == "replace") co_return co_await recreate(target);
    co_return base::Status();
}

base::Task<void> User::recreate(Target target) {
    const auto manifest = manifests_[api::meta_of(*target.object).uid()];
    if (!manifest) co_return base::Status();
    // The usual way to change an immutable field of a bound PV.
    if (target.resource->kind == "PersistentVolume")
        (void)co_await patch(target, *api::parse_json(R"({"metadata":{"finalizers":null}})"));
    CO_TRY_VOID(co_await base::sleep_for(base::Millis(base::entropy64() % 60)));
    target.object = manifest;
    co_return co_await write_mutated(target, 0, nullptr);
}

base::Task<void> User::apply(Step step, base::Random* random) {
    const auto manifest = with_owner(step.at("apply"), step, random);
    const auto* resource = resource_named(text_at(manifest.as_object(), "kind"));
    if (resource == nullptr) violated("bad-story", "unknown kind in " + api::json_text(step));
    const std::shared_ptr<api::Message> object(resource->prototype().New());
    api::JsonProblems problems;
    if (const auto read = api::from_value(manifest, object.get(), nullptr, &problems);
        !read || !problems.empty())
        violated("bad-story", read ? problems.front() : read.error().message);
    if (resource->namespaced && api::meta_of(*object).namespace_().empty())
        api::mutable_meta(object.get())->set_namespace_(kNamespace);
    const Target target{resource, object};
    if (state_.find(resource->kind, api::key_of(*object)))
        co_return co_await patch(target, manifest);
    co_return co_await write_mutated(target, number_at(step, "mutations"), random);
}

base::Task<void> User::patch(Target target, json::value body, std::string subresource) {
    const auto& meta = api::meta_of(*target.object);
    CO_TRY_VOID(co_await client_->patch(*target.resource, meta.namespace_(), meta.name(),
                                        api::PatchType::kMerge, api::json_text(body),
                                        std::move(subresource)));
    co_return base::Status();
}

// Creates or updates the object. The last attempt has no mutations.
base::Task<void> User::write_mutated(Target target, std::int64_t mutations, base::Random* random) {
    const bool is_new = api::meta_of(*target.object).uid().empty();
    for (int left = target.resource->has_own_message() && mutations > 0 ? 5 : 0;; --left) {
        const std::shared_ptr<api::Message> object = api::clone(*target.object);
        for (int i = 0; i < mutations && i < left; ++i)
            trace("mutation: " + mutate(object.get(), random));
        // Only what a client could send.
        if (!api::from_json(api::to_json(*object), object.get()) && left > 0) continue;
        auto call = is_new ? client_->create(*target.resource, object)
                           : client_->update(*target.resource, object);
        const auto written = co_await std::move(call);
        if (written && is_new) manifests_[api::meta_of(**written).uid()] = object;
        if (written) co_return base::Status();
        if (left == 0) co_return written.error();
    }
}

std::vector<User::Target> User::causes_of_churn(bool has_eviction_loop) const {
    std::vector<Target> out;
    // The pod garbage collector deletes each pod of a template that names an unknown node.
    for (const char* kind :
         {"Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "Job"})
        for (const auto& [key, object] : state_.of(kind)) {
            const auto manifest = api::to_value(*object);
            const auto node =
                text_at(manifest.at_pointer("/spec/template/spec").as_object(), "nodeName");
            if (!node.empty() && !state_.get<Node>(node))
                out.push_back({resource_named(kind), object});
        }
    // While its pods are not ready, an HPA with a Value target scales them to zero and back.
    for (const auto& [key, object] : state_.of("HorizontalPodAutoscaler"))
        if (api::to_value(*object).at_pointer("/spec/minReplicas") == 0 &&
            api::to_json(*object).find(R"("type":"Value")") != std::string::npos)
            out.push_back({resource_named("HorizontalPodAutoscaler"), object});
    // The scheduler allocates a tainted device that the claim tolerates only for a while.
    for (const char* kind : {"DeviceTaintRule", "ResourceSlice"})
        for (const auto& [key, object] : state_.of(kind))
            if (has_eviction_loop &&
                api::to_json(*object).find(R"("effect":"NoExecute")") != std::string::npos)
                out.push_back({resource_named(kind), object});
    return out;
}

base::Awaitable<void> User::withdraw(bool has_eviction_loop) {
    std::vector<base::Task<void>> patches;
    for (const auto& [resource, object] : causes_of_churn(has_eviction_loop)) {
        const auto& meta = api::meta_of(*object);
        patches.push_back(client_->remove(*resource, meta.namespace_(), meta.name(), {}));
    }
    for (const auto& [kind, objects] : state_.kinds())
        for (const auto& [key, object] : objects) {
            const auto& meta = api::meta_of(*object);
            if (meta.finalizers().empty() && kind != "CronJob") continue;
            const auto add = [&, resource = std::string_view(kind),
                              target = object](json::value body) {
                patches.push_back(patch({resource_named(resource), target}, std::move(body)));
            };
            if (kind == "CronJob" && !api::as<api::batch::CronJob>(*object).spec().suspend())
                add(*api::parse_json(R"({"spec":{"suspend":true}})"));
            if (std::ranges::count(meta.finalizers(), kHold) == 0) continue;
            json::array others;
            for (const auto& finalizer : meta.finalizers())
                if (finalizer != kHold) others.emplace_back(finalizer);
            add(json::object{
                {"metadata",
                 {{"finalizers", others}, {"resourceVersion", meta.resourceversion()}}}});
        }
    // A pod that tolerates a taint only for a while is evicted and placed there again and again.
    for (const auto& node : state_.all<Node>())
        if (std::ranges::any_of(node->spec().taints(), [](const auto& taint) {
                return taint.effect() == "NoExecute" && !taint.key().ends_with("/unreachable") &&
                       !taint.key().ends_with("/not-ready");
            }))
            patches.push_back(patch({resource_named("Node"), node},
                                    *api::parse_json(R"({"spec":{"taints":null}})")));
    for (auto& one : patches)
        (void)co_await std::move(one);
}

}  // namespace cluster_sim
