#include "api/kinds/kind.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "api/codec/equal.h"
#include "api/field_errors.h"
#include "api/util.h"
#include "api/kinds/built_in.h"
#include "api/kinds/custom.h"
#include "api/kinds/meta.h"
#include "api/kinds/status_metadata.h"

namespace kinds {

namespace {

// What only the server sets stands, whatever the client sent.
void keep_server_meta(api::meta::ObjectMeta* m, const api::meta::ObjectMeta& before) {
    m->set_name(before.name());
    m->set_uid(before.uid());
    m->set_namespace_(before.namespace_());
    if (before.namespace_().empty()) m->clear_namespace_();
    m->set_generation(before.generation());
    if (before.generation() == 0) m->clear_generation();
    *m->mutable_creationtimestamp() = before.creationtimestamp();
    m->clear_deletiontimestamp();
    if (before.has_deletiontimestamp())
        *m->mutable_deletiontimestamp() = before.deletiontimestamp();
    m->clear_deletiongraceperiodseconds();
    if (before.has_deletiongraceperiodseconds())
        m->set_deletiongraceperiodseconds(before.deletiongraceperiodseconds());
    m->clear_selflink();
}

bool has_same_marks(const api::meta::ObjectMeta& a, const api::meta::ObjectMeta& b) {
    if (a.generatename() != b.generatename()) return false;
    return std::ranges::all_of(api::codec::type_info(a), [&](const auto& field) {
        return (!field.map && !field.repeated) || field.name == "managedFields" ||
               api::codec::is_equal(a, b, field);
    });
}

bool only_removes_finalizers(const api::Message& object, const api::Message& old) {
    const auto& before = api::meta_of(old);
    const std::set<std::string_view> had(before.finalizers().begin(), before.finalizers().end());
    if (!std::ranges::all_of(api::meta_of(object).finalizers(),
                             [&](const std::string& name) { return had.contains(name); }))
        return false;
    const auto restored = api::clone(object);
    *api::mutable_meta(restored.get())->mutable_finalizers() = before.finalizers();
    *api::mutable_meta(restored.get())->mutable_managedfields() = before.managedfields();
    return api::same(*restored, old);
}

}  // namespace

const KindRules& rules_of(const api::ResourceInfo& resource) {
    return resource.custom != nullptr ? custom_rules() : built_in_rules(resource);
}

const api::ResourceInfo* KindRules::in_version(const Resource& resource,
                                               const std::string& api_version) const {
    if (resource.api_version() == api_version) return &resource;
    for (const auto* other : versions(resource))
        if (other->api_version() == api_version) return other;
    return nullptr;
}

void set_defaults(const api::ResourceInfo& resource, api::Message* object) {
    rules_of(resource).set_defaults(resource, object);
}

void prepare_create(const api::ResourceInfo& resource, api::Message* object) {
    const KindRules& rules = rules_of(resource);
    auto* m = api::mutable_meta(object);
    if (m->generation() == 0) m->clear_generation();
    if (rules.facts().generation) m->set_generation(1);
    rules.prepare(resource, object);
}

void prepare_update(const api::ResourceInfo& resource, api::Message* object,
                    const api::Message& old, std::string_view subresource) {
    keep_server_meta(api::mutable_meta(object), api::meta_of(old));
    if (subresource == "status")
        reset_status_metadata(resource, api::meta_of(old), api::mutable_meta(object));
    // Who owns what stays as it is, also where the kind takes all metadata from `old`.
    auto managers = std::move(*api::mutable_meta(object)->mutable_managedfields());
    rules_of(resource).prepare_update(resource, object, old, subresource);
    *api::mutable_meta(object)->mutable_managedfields() = std::move(managers);
}

FieldErrors validate_create(const api::ResourceInfo& resource, const api::Message& object,
                            const api::ResourceInfo& asked) {
    FieldErrors errors;
    const Place at("", &errors);
    const KindRules& rules = rules_of(resource);
    // Of what is answered and not stored, metadata is the kind's own affair.
    if (!resource.storage_prefix.empty()) check_meta(rules, api::meta_of(object), at / "metadata");
    rules.check_new(resource, object, at);
    if (const KindRules& more = rules_of(asked); &more != &rules)
        more.check_new(resource, object, at);
    return errors;
}

FieldErrors validate_update(const api::ResourceInfo& resource, const api::Message& object,
                            const api::Message& old, std::string_view subresource,
                            const api::ResourceInfo& asked) {
    FieldErrors errors;
    const Place at("", &errors);
    const KindRules& rules = rules_of(resource);
    // Labels, finalizers and the like may come with a subresource, too.
    if (subresource.empty() ||
        (subresource != "binding" && !has_same_marks(api::meta_of(object), api::meta_of(old)))) {
        check_meta(rules, api::meta_of(object), at / "metadata", &api::meta_of(old));
        check_meta_update(api::meta_of(object), api::meta_of(old), at / "metadata");
    }
    rules.check_update(resource, object, old, subresource, at);
    if (const KindRules& more = rules_of(asked); &more != &rules)
        more.check_update(resource, object, old, subresource, at);
    // A truncated list cannot show that its errors are all old, but the object must be deletable.
    if (std::ranges::any_of(errors, api::is_overflow) && only_removes_finalizers(object, old))
        return {};
    return errors;
}

std::string text_of(const FieldErrors& errors) {
    std::vector<std::string> texts;
    for (const auto& error : errors)
        texts.push_back(error.to_string());
    return texts.size() == 1 ? texts[0] : fmt::format("[{}]", fmt::join(texts, ", "));
}

}  // namespace kinds
