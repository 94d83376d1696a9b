#include "simulate/model/dump.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/kinds/kind.h"
#include "api/names.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/core_v1_replicationcontroller.pb.h"
#include "api/schema/conversion/conversion.h"

namespace simulate {
namespace {

// A stored object may be invalid as a new one, such as a pod with ephemeral containers. An update
// tolerates that, but also an edited replica count or selector, which the controllers rely on.
kinds::FieldErrors validate_stored(const api::ResourceInfo& resource, const api::Message& object) {
    // Support bundles redact their addresses, and the model reads little more than the selector.
    if (resource.kind == "Service") return {};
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

template <class... Owners>
const api::core::PodTemplateSpec* template_in(const api::Message& object) {
    const api::core::PodTemplateSpec* out = nullptr;
    const auto read = [&](const auto* owner) {
        if (owner != nullptr) out = &owner->spec().template_();
    };
    (read(dynamic_cast<const Owners*>(&object)), ...);
    return out;
}

// Owners that share a UID would fight over each other's dependents without end.
void separate_uids(std::vector<InputObject>* objects, Caveats* caveats) {
    std::map<std::string, std::string> holders;                          // by UID
    std::map<std::pair<std::string, std::string>, std::string> renewed;  // by UID and ID
    for (InputObject& object : *objects) {
        const std::string uid = object.uid();
        const std::string id = object.kind() + " " + object.key();
        if (uid.empty() || object.kind() == "PersistentVolumeClaim" ||
            holders.emplace(uid, id).first->second == id)
            continue;
        object.metadata()["uid"] = renewed[{uid, id}] = "copied " + id;
        caveats->note("These have the UID of another object, and get a new one", id);
    }
    for (InputObject& object : *objects) {
        auto* owners = object.metadata().if_contains("ownerReferences");
        if (owners == nullptr || !owners->is_array()) continue;
        const std::string home = api::string_at(object.value, "/metadata/namespace");
        for (auto& owner : owners->get_array()) {
            const auto id = api::string_at(owner, "/kind") + " " +
                            api::key_of(home, api::string_at(owner, "/name"));
            if (const auto it = renewed.find({api::string_at(owner, "/uid"), id});
                it != renewed.end())
                owner.at("uid") = it->second;
        }
    }
}

// Unlike the API server's random suffixes, these are the same in a baseline.
void generate_names(std::vector<InputObject>* objects) {
    constexpr std::size_t kLongestPrefix = 58;
    std::map<std::string, int> counts;
    for (InputObject& object : *objects) {
        if (!object.name().empty()) continue;
        const auto prefix = api::string_at(object.value, "/metadata/generateName");
        const auto name = fmt::format("{}{:05}", prefix.substr(0, kLongestPrefix),
                                      counts[object.id() + prefix.substr(0, kLongestPrefix)]++);
        object.metadata()["name"] = name;
    }
}

void note_manifest(const InputObject& object, Dump* dump) {
    dump->manifests.insert(object.id());
    const auto custom = CustomWorkload::of(object);
    if (!custom) return;
    dump->custom_workloads.push_back(*custom);
    if (!custom->target.empty())
        dump->managers[custom->target] = object.kind() + " " + object.name();
}

}  // namespace

base::Result<std::shared_ptr<api::Message>> decode_dumped(const api::ResourceInfo& resource,
                                                          const json::value& value) {
    std::shared_ptr<api::Message> object(resource.prototype().New());
    TRY_VOID(api::from_value(value, object.get()));
    const auto& stored = api::stored_as(resource);
    if (&stored != &resource) object = api::convert(*object, stored);
    kinds::set_defaults(stored, object.get());
    auto* m = api::mutable_meta(object.get());
    if (resource.namespaced && m->namespace_().empty()) m->set_namespace_("default");
    m->set_resourceversion("1");
    const auto errors = validate_stored(stored, *object);
    if (!errors.empty()) return base::invalid_argument(kinds::text_of(errors));
    m->clear_resourceversion();
    return object;
}

base::Result<Dump> Dump::decode(Input input) {
    auto all = std::exchange(input.objects, {});
    Dump out{.rest = std::move(input)};
    separate_uids(&all, &out.rest.caveats);
    generate_names(&all);
    for (InputObject& object : all) {
        if (object.uid().empty()) note_manifest(object, &out);
        const auto* resource =
            api::find_kind(api::string_at(object.value, "/apiVersion"), object.kind());
        if (object.uid().empty() || resource == nullptr || !is_modeled(*resource)) {
            out.rest.objects.push_back(std::move(object));
            continue;
        }
        const auto decoded = decode_dumped(*resource, std::exchange(object.value, nullptr));
        if (!decoded && resource->kind == "Service") {
            out.rest.caveats.doubt(Doubt::kUnreadable, object.origin);
            continue;
        }
        if (!decoded) return decoded.error().with_context(object.origin);
        out.set(*decoded);
        out.has_pods = out.has_pods || resource->kind == "Pod";
        for (const auto& owner : api::meta_of(**decoded).ownerreferences())
            if (api::find_kind(owner.apiversion(), owner.kind()) == nullptr)
                out.managers[id_of(**decoded)] = owner.kind() + " " + owner.name();
    }
    return out;
}

void Dump::set(const api::ObjectPtr& object) {
    objects.set(object);
    by_id[id_of(*object)] = object;
}

bool Dump::has_manifest_workloads() const {
    static const RE2 kWorkload("(Deployment|StatefulSet|ReplicaSet|ReplicationController|Pod) .*");
    return std::ranges::any_of(manifests,
                               [](const std::string& id) { return RE2::FullMatch(id, kWorkload); });
}

const api::core::PodTemplateSpec* Dump::template_of(const Pod& pod) const {
    using api::apps::DaemonSet;
    using api::apps::StatefulSet;
    const auto* owner = api::controller_of(pod);
    if (owner == nullptr) return nullptr;
    const auto it =
        by_id.find(owner->kind() + " " + api::key_of(pod.metadata().namespace_(), owner->name()));
    if (it == by_id.end()) return nullptr;
    return template_in<api::apps::ReplicaSet, StatefulSet, DaemonSet, api::batch::Job,
                       api::core::ReplicationController>(*it->second);
}

}  // namespace simulate
