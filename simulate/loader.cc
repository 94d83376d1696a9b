#include "simulate/loader.h"

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "apiserver/operations/apply.h"
#include "kinds/kind.h"
#include "schema/conversion/conversion.h"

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

// A Deployment cannot adopt pods, so it would create all of them a second time.
base::Status check_replica_sets(const std::vector<InputObject>& objects) {
    std::set<std::string> deployments;
    for (const auto& object : objects) {
        if (object.kind() == "ReplicaSet") return {};
        if (object.kind() == "Deployment") deployments.insert(object.key());
    }
    for (const auto& object : objects) {
        if (text_at(object.value, "/metadata/ownerReferences/0/kind") != "ReplicaSet") continue;
        const std::string owner =
            api::key_of(text_at(object.value, "/metadata/namespace"),
                        text_at(object.value, "/metadata/ownerReferences/0/name"));
        if (deployments.contains(owner.substr(0, owner.rfind('-'))))
            return base::invalid_argument(object.origin +
                                          ": the input has its Deployment but not its ReplicaSet; "
                                          "add replicasets to the dump");
    }
    return {};
}

// Their controllers recognize up-to-date pods by the revision that their label names.
void note_missing_revisions(const std::vector<InputObject>& objects, Omissions* omissions) {
    constexpr const char* kOwner = "/metadata/ownerReferences/0/uid";
    std::set<std::string> with_revisions;
    for (const auto& object : objects)
        if (object.kind() == "ControllerRevision")
            with_revisions.insert(text_at(object.value, kOwner));
    for (const auto& object : objects)
        if ((object.kind() == "StatefulSet" || object.kind() == "DaemonSet") &&
            !object.uid().empty() && !with_revisions.contains(object.uid()))
            (*omissions)
                ["The input lacks their ControllerRevisions, so these may replace their pods"]
                    .insert(object.kind() + " " + object.key());
}

// The garbage collector would delete the objects whose owners a partial dump lacks.
void drop_missing_owners(std::vector<InputObject>* objects, Omissions* omissions) {
    std::set<std::string> uids;
    for (const auto& object : *objects)
        uids.insert(object.uid());
    for (auto& object : *objects) {
        auto* field = object.metadata().if_contains("ownerReferences");
        auto* owners = field != nullptr ? field->if_array() : nullptr;
        if (owners == nullptr) continue;
        const auto is_missing = [&](const json::value& owner) {
            if (uids.contains(text_at(owner, "/uid"))) return false;
            (*omissions)["Owners that are not in the input do not manage their objects"].insert(
                text_at(owner, "/kind") + " " + text_at(owner, "/name"));
            return true;
        };
        owners->erase(std::remove_if(owners->begin(), owners->end(), is_missing), owners->end());
    }
}

void keep_failed(api::core::Node* node, Omissions* omissions) {
    for (const auto& condition : node->status().conditions()) {
        if (condition.type() == "Ready" && condition.status() != "True")
            (*node->mutable_metadata()->mutable_annotations())[tools::kNodeFailed] = "true";
        if (condition.type().ends_with("Pressure") && condition.status() == "True")
            (*omissions)["Memory, disk and PID pressure ends on these nodes"].insert(
                node->metadata().name());
    }
}

// A stored object may be invalid as a new one, such as a pod with ephemeral containers. An update
// tolerates that, but also an edited replica count or selector, which the controllers rely on.
kinds::FieldErrors validate_stored(const api::ResourceInfo& resource, const api::Message& object) {
    if (resource.group != "apps") return kinds::validate_update(resource, object, object, "");
    auto errors = kinds::validate_create(resource, object);
    // Older releases allowed more in these. At worst, pods cannot be created, as in the cluster.
    std::erase_if(errors, [&](const api::FieldError& error) {
        if (error.path == "metadata.name")
            return api::bad_dns1123_subdomain(api::meta_of(object).name()).empty();
        return error.path == "spec.serviceName" || error.path.starts_with("spec.template.spec") ||
               error.path.starts_with("spec.volumeClaimTemplates");
    });
    return errors;
}

base::Status restore(World* world, const api::ResourceInfo& resource, const json::value& value,
                     Omissions* omissions) {
    std::unique_ptr<api::Message> object(resource.prototype().New());
    TRY_VOID(api::from_value(value, object.get()));
    const auto& stored = api::stored_as(resource);
    if (&stored != &resource) object = api::convert(*object, stored);
    kinds::set_defaults(stored, object.get());
    auto* m = api::mutable_meta(object.get());
    const std::string key = stored.storage_key(m->namespace_(), m->name());
    // The controllers need the default roles of their own version.
    if (resource.group == "rbac.authorization.k8s.io" && world->store().find(key)) return {};
    m->set_resourceversion("1");
    const auto errors = validate_stored(stored, *object);
    if (!errors.empty()) return base::invalid_argument(kinds::text_of(errors));
    m->clear_resourceversion();
    if (auto* node = dynamic_cast<api::core::Node*>(object.get())) keep_failed(node, omissions);
    world->store().set(key, kinds::rules_of(stored).encode(stored, *object));
    return {};
}

base::Task<void> allow_creation() {
    co_return base::Status();
}

base::Task<void> load_object(World* world, InputObject object, Omissions* omissions) {
    const std::string version = text_at(object.value, "/apiVersion");
    const auto* resource = find_stored_kind(world, version, object.kind());
    if (resource == nullptr) {
        // A built-in group in a manifest means a typo, and any other a missing CRD.
        const std::string group = version.substr(0, version.find('/'));
        const bool is_built_in =
            group.find('.') == std::string::npos ||
            std::ranges::count(api::all_resources(), group, &api::ResourceInfo::group) > 0;
        if (is_built_in && object.uid().empty())
            co_return base::invalid_argument("no such kind in " + version);
        (*omissions)["Kinds without a CRD are not loaded, and their operators do not run"].insert(
            object.kind() + " " + version);
        co_return base::Status();
    }
    apiserver::ApplyRequest request{.resource = resource,
                                    .name = text_at(object.value, "/metadata/name")};
    if (resource->namespaced) {
        request.namespace_name = text_at(object.value, "/metadata/namespace");
        if (request.namespace_name.empty()) request.namespace_name = "default";
        object.metadata().emplace("namespace", request.namespace_name);
        CO_TRY_VOID(co_await ensure_namespace(world, request.namespace_name));
    }
    if (object.uid().empty()) {
        const auto context = World::admin_context();
        request.configuration = {std::move(object.value), context.manager, true};
        CO_TRY_VOID(co_await apiserver::apply_object(world->server().registry(), std::move(request),
                                                     allow_creation, context));
    } else {
        CO_TRY_VOID(restore(world, *resource, object.value, omissions));
    }
    CO_TRY_VOID(co_await world->server().caches().wait_fresh());
    // Establishing it takes a write.
    if (resource->kind == "CustomResourceDefinition")
        CO_TRY_VOID(co_await base::sleep_for(base::Millis(10)));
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
    for (const auto* resource : world->server().definitions().all())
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

base::Task<void> load_input(World* world, Input input, Omissions* omissions) {
    for (auto& [why, names] : input.omissions)
        (*omissions)[why].merge(names);
    CO_TRY_VOID(check_replica_sets(input.objects));
    note_missing_revisions(input.objects, omissions);
    drop_missing_owners(&input.objects, omissions);
    // Manifests come after dumped objects, which would overwrite them.
    std::multimap<std::pair<std::ptrdiff_t, bool>, InputObject*> ordered;
    for (auto& object : input.objects)
        ordered.emplace(std::pair(load_rank(object), object.uid().empty()), &object);
    for (const auto& [rank, object] : ordered) {
        const std::string origin = object->origin;
        const auto loaded = co_await load_object(world, std::move(*object), omissions);
        if (!loaded) co_return loaded.error().with_context(origin);
    }
    co_return base::Status();
}

}  // namespace simulate
