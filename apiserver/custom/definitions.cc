#include "apiserver/custom/definitions.h"

#include <fmt/format.h>

#include <set>

#include "api/conditions.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/registry/admission.h"
#include "apiserver/registry/registry.h"
#include "base/clock.h"
#include "base/log.h"
#include "api/kinds/apiextensions.h"
#include "api/kinds/kind.h"
#include "api/schema/structural/definition.h"
#include "api/schema/structural/node.h"

namespace apiserver {
namespace {

constexpr base::Millis kAgain{250};

const api::ResourceInfo& definition_resource() {
    return api::resource_of<CustomResourceDefinition>();
}

// Only v1beta1 took schemas that are not structural, and only where nothing is pruned. Answers
// whether the status has changed.
bool tell_of_structure(CustomResourceDefinition* definition) {
    constexpr const char* kType = "NonStructuralSchema";
    const auto& spec = definition->spec();
    auto* conditions = definition->mutable_status()->mutable_conditions();
    if (!spec.preserveunknownfields()) {
        const auto found =
            std::ranges::find_if(*conditions, [&](const auto& c) { return c.type() == kType; });
        if (found == conditions->end()) return false;
        conditions->erase(found);
        return true;
    }
    std::vector faults{
        api::FieldError::invalid_raw("spec.preserveUnknownFields", "true", "must be false")};
    for (int i = 0; i < spec.versions_size(); ++i) {
        if (!spec.versions(i).schema().has_openapiv3schema()) continue;
        const auto& schema = spec.versions(i).schema().openapiv3schema();
        const std::string path = fmt::format("spec.versions[{}].schema.openAPIV3Schema", i);
        if (auto part = api::structural::unsupported_part(schema); !part.empty())
            faults.push_back(api::FieldError::forbidden(path, std::move(part)));
        else
            api::structural::check_structure(schema, path, &faults);
    }
    return api::set_condition(conditions, kType, "True", "Violations", kinds::text_of(faults),
                              api::wall_now());
}

}  // namespace

bool accept_names(CustomResourceDefinition* definition, const std::vector<DefinitionPtr>& others) {
    std::set<std::string> words;
    std::set<std::string> kinds;
    for (const auto& other : others) {
        if (other->spec().group() != definition->spec().group() ||
            other->metadata().name() == definition->metadata().name())
            continue;
        const auto& has = other->status().acceptednames();
        words.insert({has.plural(), has.singular()});
        words.insert(has.shortnames().begin(), has.shortnames().end());
        kinds.insert({has.kind(), has.listkind()});
    }
    std::string reason = "NoConflicts";
    std::string trouble;
    const auto is_free = [&](const std::set<std::string>& used, const std::string& name,
                             const char* conflict) {
        if (name.empty() || !used.contains(name)) return true;
        reason = conflict;
        trouble = fmt::format("\"{}\" is already in use", name);
        return false;
    };
    auto* status = definition->mutable_status();
    const auto before = status->acceptednames();
    const auto& wanted = definition->spec().names();
    auto* accepted = status->mutable_acceptednames();
    if (is_free(words, wanted.plural(), "PluralConflict")) accepted->set_plural(wanted.plural());
    if (is_free(words, wanted.singular(), "SingularConflict"))
        accepted->set_singular(wanted.singular());
    if (std::all_of(wanted.shortnames().begin(), wanted.shortnames().end(),
                    [&](const auto& name) { return is_free(words, name, "ShortNamesConflict"); }))
        *accepted->mutable_shortnames() = wanted.shortnames();
    if (is_free(kinds, wanted.kind(), "KindConflict")) accepted->set_kind(wanted.kind());
    if (is_free(kinds, wanted.listkind(), "ListKindConflict"))
        accepted->set_listkind(wanted.listkind());
    *accepted->mutable_categories() = wanted.categories();

    auto* conditions = status->mutable_conditions();
    const auto now = base::system_now();
    const bool free = trouble.empty();
    bool changed = before.SerializeAsString() != accepted->SerializeAsString();
    changed = api::set_condition(conditions, "NamesAccepted", free ? "True" : "False", reason,
                                 free ? "no conflicts found" : trouble, now) ||
              changed;
    if (const auto approval = api::structural::approval_of(*definition); !approval.reason.empty())
        changed = api::set_condition(conditions, "KubernetesAPIApprovalPolicyConformant",
                                     approval.reason == "ApprovedAnnotation" ? "True" : "False",
                                     approval.reason, approval.message, now) ||
                  changed;
    changed = tell_of_structure(definition) || changed;
    // Once established it stays so: its objects are there.
    if (api::has_condition(*definition, "Established")) return changed;
    const auto established = [&](bool yes, const char* why, const char* text) {
        return api::set_condition(conditions, "Established", yes ? "True" : "False", why, text,
                                  now) ||
               changed;
    };
    if (!free) return established(false, "NotAccepted", "not all names are accepted");
    if (!api::structural::has_right_ca_bundle(*definition))
        return established(false, "InvalidCABundle", "The conversion webhook CABundle is invalid");
    return established(true, "InitialNamesAccepted", "the initial names have been accepted");
}

base::Status check_extensions_known(CacheSet& caches) {
    if (!caches.has_undecrypted()) return {};
    for (const auto* resource :
         {&definition_resource(), api::find_kind("apiregistration.k8s.io/v1", "APIService")})
        if (!caches.of(*resource).is_decrypted())
            return api::service_unavailable(fmt::format(
                "the API groups are not known, because some {} cannot be decrypted",
                resource->qualified()));
    return {};
}

base::Error unknown_api_path(CacheSet& caches) {
    const base::Status known = check_extensions_known(caches);
    return known ? api::no_such_path() : known.error();
}

Definitions::Definitions(base::Loop& loop, Registry& registry)
    : Controller("customresourcedefinition-controller", loop, 1),
      registry_(registry),
      cache_(registry.caches().of(definition_resource())) {
    cache_.subscribe(this);
    registry_.admission().definitions = this;
}

Definitions::~Definitions() {
    registry_.admission().definitions = nullptr;
    cache_.unsubscribe(this);
}

void Definitions::start() {
    is_started_ = true;
    Controller::start();
}

std::vector<DefinitionPtr> Definitions::definitions(std::string_view group) const {
    std::vector<DefinitionPtr> out;
    for (const auto& [key, cached] : cache_.objects())
        if (key.ends_with(group))
            out.push_back(api::as<CustomResourceDefinition>(cached->object()));
    return out;
}

api::CustomResources& Definitions::table() {
    if (!std::exchange(stale_, false)) return table_;
    table_.clear();
    for (const auto& definition : definitions())
        table_.set(definition);
    enqueue_all();
    return table_;
}

void Definitions::enqueue_all() {
    if (!is_started_) return;
    for (const auto& definition : definitions())
        queue().add(definition->metadata().name());
}

const api::ResourceInfo* Definitions::find(std::string_view group, std::string_view version,
                                           std::string_view plural) {
    return table().find(group, version, plural);
}

std::vector<const api::ResourceInfo*> Definitions::all() {
    return table().all();
}

const api::ResourceInfo* Definitions::find_kind(std::string_view api_version,
                                                std::string_view kind) {
    for (const auto* resource : all())
        if (resource->kind == kind && resource->api_version() == api_version) return resource;
    return nullptr;
}

void Definitions::tell_of_change(const CacheEvent& event) const {
    if (event.previous == nullptr || !on_change) return;
    const auto before = api::as<CustomResourceDefinition>(event.previous->object());
    if (event.object) {
        const auto now = api::as<CustomResourceDefinition>(event.object->object());
        if (api::same(now->spec(), before->spec()) &&
            api::same(now->status().acceptednames(), before->status().acceptednames()))
            return;
    }
    on_change(*before);
}

void Definitions::on_event(const CacheEventPtr& event) {
    ++generation_;
    tell_of_change(*event);
    if (event->object) {
        const auto definition = api::as<CustomResourceDefinition>(event->object->object());
        table().set(definition);
        if (is_started_) queue().add(definition->metadata().name());
        return;
    }
    table().erase(api::meta_of(*event->tombstone->object()).name());
    // Its names are free for others now.
    enqueue_all();
}

void Definitions::on_reset() {
    ++generation_;
    stale_ = true;
}

base::Task<void> Definitions::reconcile(std::string name) {
    const auto cached = cache_.find(definition_resource().storage_key("", name));
    if (cached == nullptr) co_return base::Status();
    const auto definition = api::as<CustomResourceDefinition>(cached->object());
    if (api::is_deleting(*definition)) co_return co_await remove_objects(definition);
    auto next = api::copy(*definition);
    if (!accept_names(next.get(), definitions(definition->spec().group())))
        co_return base::Status();
    Registry::Transform replace =
        [next](const api::Message&) -> base::Result<std::unique_ptr<api::Message>> {
        return api::clone(*next);
    };
    CO_TRY_VOID(co_await registry_.update(definition_resource(), "", name, "status",
                                          std::move(replace), WriteContext::own()));
    co_return base::Status();
}

base::Task<void> Definitions::remove_objects(DefinitionPtr definition) {
    const std::string name = definition->metadata().name();
    if (!api::has_finalizer(*definition, kinds::kCustomResourceCleanup)) co_return base::Status();
    CO_TRY_VOID(co_await registry_.caches().wait_fresh());
    // The cache may have been behind, and the name may now belong to a CRD that is in use.
    const auto is_terminating = [uid = definition->metadata().uid()](const api::Message& now) {
        return api::meta_of(now).uid() == uid && api::is_deleting(now) &&
               api::has_finalizer(now, kinds::kCustomResourceCleanup);
    };
    const auto fresh = cache_.find(definition_resource().storage_key("", name));
    if (fresh == nullptr || !is_terminating(*fresh->object())) co_return base::Status();
    if (const auto* resource = table().stored(name)) {
        const ObjectCache& objects = registry_.caches().of(*resource);
        CO_TRY_VOID(objects.check_decodable(std::string(resource->storage_prefix) + "/"));
        std::vector<CachedPtr> left;
        objects.for_each("", [&](const CachedPtr& object) {
            left.push_back(object);
            return true;
        });
        for (const auto& object : left) {
            const auto held = object->object();
            if (api::is_deleting(*held)) continue;
            const auto& m = api::meta_of(*held);
            RemoveOptions options;
            options.options.uid = m.uid();
            auto removed = co_await registry_.remove(*resource, m.namespace_(), m.name(),
                                                     std::move(options), WriteContext::own());
            if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
        }
        if (!left.empty()) {
            queue().add_after(name, kAgain);
            co_return base::Status();
        }
    }
    Registry::Transform release =
        [is_terminating](const api::Message& now) -> base::Result<std::unique_ptr<api::Message>> {
        auto out = api::clone(now);
        if (is_terminating(now)) api::remove_finalizer(out.get(), kinds::kCustomResourceCleanup);
        api::mutable_meta(out.get())->clear_resourceversion();
        return out;
    };
    CO_TRY_VOID(co_await registry_.update(definition_resource(), "", name, "", std::move(release),
                                          WriteContext::own()));
    co_return base::Status();
}

}  // namespace apiserver
