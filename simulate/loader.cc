#include "simulate/loader.h"

#include <algorithm>

#include "api/codec/json.h"
#include "api/kinds/kind.h"
#include "api/kinds/kind_rules.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/schema/conversion/conversion.h"
#include "api/status.h"
#include "apiserver/operations/apply.h"
#include "apiserver/operations/patch.h"
#include "simulate/model/custom_workloads.h"

namespace simulate {
namespace {

// What admission looks up comes first. A ResourceQuota rejects objects until its controller runs.
std::ptrdiff_t load_rank(const InputObject& object) {
    constexpr std::string_view kFirst[] = {"Namespace",     "CustomResourceDefinition",
                                           "PriorityClass", "RuntimeClass",
                                           "StorageClass",  "LimitRange",
                                           "ServiceCIDR"};
    const std::string kind = object.kind();
    return std::ranges::find(kFirst, kind) - kFirst + (kind == "ResourceQuota" ? 1 : 0);
}

void restore(World* world, const api::ResourceInfo& stored, const api::Message& object) {
    const auto& m = api::meta_of(object);
    const std::string key = stored.storage_key(m.namespace_(), m.name());
    // The controllers need the default roles of their own version.
    if (stored.group == "rbac.authorization.k8s.io" && world->store().find(key)) return;
    world->store().set(key, kinds::rules_of(stored).encode(stored, object));
}

// Other kinds cannot keep a pod from running.
bool affects_pods(const api::ResourceInfo& resource) {
    if (resource.kind == "Service" || resource.kind.ends_with("WebhookConfiguration")) return false;
    return is_modeled(resource) || resource.group == "resource.k8s.io" ||
           resource.group == "storage.k8s.io" || resource.group == "admissionregistration.k8s.io" ||
           resource.kind == "CronJob" || resource.kind == "ResourceQuota" ||
           resource.kind == "LimitRange";
}

base::Task<void> allow_creation() {
    co_return base::Status();
}

base::Result<std::unique_ptr<api::Message>> decode_manifest(const api::ResourceInfo& resource,
                                                            const json::value& value) {
    std::unique_ptr<api::Message> out(resource.prototype().New());
    api::JsonProblems problems;
    TRY_VOID(api::from_value(value, out.get(), nullptr, &problems));
    TRY_VOID(kinds::rules_of(resource).read(resource, out.get(), &problems,
                                            api::structural::Nulls::kDrop));
    TRY_VOID(reject_unknown_fields(problems));
    return out;
}

// Server-side apply needs a name, and unique keys in lists such as `env`. A manifest that lacks
// them is created, or merged into the existing object.
base::Task<void> write_manifest(World* world, apiserver::ApplyRequest request) {
    const auto context = World::admin_context();
    auto& registry = world->server().registry();
    if (!request.name.empty()) {
        const auto applied =
            co_await apiserver::apply_object(registry, request, allow_creation, context);
        if (applied) co_return base::Status();
        if (!applied.error().message.starts_with("failed to create typed patch object"))
            co_return applied.error();
    }
    const json::value& manifest = request.configuration.value;
    CO_TRY(auto object, decode_manifest(*request.resource, manifest));
    const auto created = co_await registry.create(*request.resource, request.namespace_name,
                                                  std::move(object), context);
    if (created) co_return base::Status();
    if (!api::is_already_exists(created.error())) co_return created.error();
    const auto merge = apiserver::patch_with(*request.resource, api::PatchType::kMerge,
                                             api::json_text(manifest), reject_unknown_fields);
    CO_TRY_VOID(co_await registry.update(*request.resource, request.namespace_name, request.name,
                                         "", merge, context));
    co_return base::Status();
}

base::Task<void> load_object(World* world, InputObject object) {
    const std::string version = api::string_at(object.value, "/apiVersion");
    const auto* resource = find_stored_kind(world, version, object.kind());
    if (CustomWorkload::of(object))
        world->caveats().doubt(Doubt::kCustomWorkloads, object.kind() + " " + object.key(),
                               object.id());
    if (resource == nullptr) {
        // A built-in group in a manifest means a typo, and any other a missing CRD.
        if (!object.is_custom() && object.uid().empty())
            co_return base::invalid_argument("no such kind in " + version);
        world->caveats().note(kCrdMissing, object.kind() + " " + version);
        co_return base::Status();
    }
    // The API server would call them.
    if (resource->group == "admissionregistration.k8s.io" &&
        resource->kind.ends_with("WebhookConfiguration")) {
        const std::unique_ptr<api::Message> configuration(resource->prototype().New());
        CO_TRY_VOID(api::from_value(object.value, configuration.get()));
        kinds::set_defaults(*resource, configuration.get());
        world->webhooks().set(*configuration);
        co_return base::Status();
    }
    apiserver::ApplyRequest request{.resource = resource, .name = object.name()};
    if (resource->namespaced) {
        request.namespace_name = object.home();
        object.metadata().emplace("namespace", request.namespace_name);
        CO_TRY_VOID(co_await ensure_namespace(world, request.namespace_name));
    }
    if (object.uid().empty()) {
        if (auto* spec = object.value.as_object().if_contains("spec");
            resource == &api::resource_of<Pod>() && spec != nullptr && spec->is_object() &&
            !spec->get_object().contains("serviceAccount"))
            spec->get_object().emplace("serviceAccountName", "default");
        request.configuration = {std::move(object.value), World::admin_context().manager, true};
        CO_TRY_VOID(co_await write_manifest(world, std::move(request)));
    } else {
        CO_TRY(const auto decoded, decode_dumped(*resource, object.value));
        restore(world, api::stored_as(*resource), *decoded);
    }
    CO_TRY_VOID(co_await world->server().caches().wait_fresh());
    // Establishing it takes a write.
    if (resource->kind == "CustomResourceDefinition")
        CO_TRY_VOID(co_await base::sleep_for(base::Millis(10)));
    co_return base::Status();
}

base::Task<void> load_objects(World* world, Input input, bool skips_invalid) {
    world->caveats().merge(input.caveats);
    // Manifests come after dumped objects, which would overwrite them.
    std::multimap<std::pair<std::ptrdiff_t, bool>, InputObject*> ordered;
    for (auto& object : input.objects)
        ordered.emplace(std::pair(load_rank(object), object.uid().empty()), &object);
    for (const auto& [rank, object] : ordered) {
        const auto loaded = co_await load_object(world, *object);
        if (loaded) continue;
        const std::string kind = object->kind();
        const auto* resource =
            find_stored_kind(world, api::string_at(object->value, "/apiVersion"), kind);
        if (resource == nullptr) resource = find_stored_kind(world, "", kind);
        if (!skips_invalid || resource == nullptr || affects_pods(*resource))
            co_return loaded.error().with_context(object->origin);
        const std::string id = kind + " " + object->key();
        if (kind == "Service" || kind.ends_with("WebhookConfiguration"))
            world->caveats().doubt(Doubt::kUnreadable, id + " is invalid");
        else
            world->caveats().note(kInvalidOmitted, id);
    }
    co_return base::Status();
}

}  // namespace

const api::ResourceInfo* find_stored_kind(World* world, std::string_view api_version,
                                          std::string_view kind) {
    const auto matches = [&](const api::ResourceInfo& resource) {
        return resource.kind == kind && !resource.storage_prefix.empty() &&
               (api_version.empty() || resource.api_version() == api_version);
    };
    for (const auto& resource : api::all_resources())
        if (matches(resource)) return &resource;
    for (const auto* resource : world->server().sequencer().definitions().all())
        if (matches(*resource)) return resource;
    return nullptr;
}

base::Task<void> ensure_namespace(World* world, std::string name) {
    using api::core::Namespace;
    if (world->store().find(api::resource_of<Namespace>().storage_key("", name)))
        co_return base::Status();
    auto wanted = std::make_shared<Namespace>();
    wanted->mutable_metadata()->set_name(std::move(name));
    const auto created = co_await world->admin().create<Namespace>(std::move(wanted));
    if (!created && !api::is_already_exists(created.error())) co_return created.error();
    co_return base::Status();
}

base::Status reject_unknown_fields(const api::JsonProblems& problems) {
    if (problems.empty()) return {};
    return base::invalid_argument(api::strict_decoding_error(problems));
}

base::Status read_strictly(const json::value& value, api::Message* out) {
    api::JsonProblems problems;
    TRY_VOID(api::from_value(value, out, nullptr, &problems));
    return reject_unknown_fields(problems);
}

base::Task<void> load_dump(World* world, const Dump* dump) {
    for (const auto* resource : modeled_resources()) {
        const std::string kind = std::string(resource->kind) + " ";
        for (auto it = dump->by_id.lower_bound(kind);
             it != dump->by_id.end() && it->first.starts_with(kind); ++it) {
            if (resource->namespaced)
                CO_TRY_VOID(
                    co_await ensure_namespace(world, api::meta_of(*it->second).namespace_()));
            restore(world, *resource, *it->second);
            CO_TRY_VOID(co_await world->server().caches().wait_fresh());
        }
    }
    co_return co_await load_objects(world, dump->rest, true);
}

base::Task<void> load_input(World* world, Input input) {
    return load_objects(world, std::move(input), false);
}

}  // namespace simulate
