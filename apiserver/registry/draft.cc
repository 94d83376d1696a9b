#include "apiserver/registry/draft.h"

#include "api/codec/envelope.h"
#include "api/codec/equal.h"
#include "api/codec/wire.h"
#include "api/kinds/kind_rules.h"
#include "api/release.h"
#include "api/schema/settled_spec.h"
#include "api/shared_spec.h"
#include "api/util.h"

namespace apiserver {
namespace {

// A spec that another server or an earlier release stored may lack a default, which the first
// write here adds.
bool may_lend_spec(const Cached& stored) {
    if (!stored.is_protobuf()) return false;
    const api::Section* const spec = stored.sections().spec();
    return spec != nullptr && spec->has_defaults() &&
           kinds::rules_of(stored.resource()).facts().lends_spec;
}

// What `transform`, which ignores the spec, makes of `old` when it does not get to see the spec.
// Null if that is not possible, or fails: an error may quote the whole object.
std::shared_ptr<api::Message> transform_rest(const Cached& stored, const api::ObjectPtr& old,
                                             const Registry::Transform& transform) {
    if (may_lend_spec(stored)) {
        auto rest = transform(*api::without_spec(old));
        return rest ? api::with_spec_of(old, std::move(*rest)) : nullptr;
    }
    if (stored.resource().custom == nullptr || !stored.is_own_json()) return nullptr;
    const api::SettledSpec spec(stored.resource(), *old);
    const auto stub = spec.stub_of(*old);
    if (stub == nullptr) return nullptr;
    auto rest = transform(*stub);
    return rest && spec.restore(rest->get()) ? std::move(*rest) : nullptr;
}

bool has_equal_spec(const api::Message& a, const api::Message& b) {
    return api::codec::is_equal(a, b, *api::codec::type_info(a).slots.at("spec").field);
}

}  // namespace

base::Result<Draft> Draft::of_update(const CachedPtr& stored, std::string_view subresource,
                                     const Registry::Transform& transform,
                                     const WriteContext& context) {
    Draft out(nullptr);
    out.stored_ = stored;
    out.old_ = stored->object();
    const bool is_status = subresource == "status";
    if (context.ignores_spec && (is_status || subresource.empty()))
        out.object_ = transform_rest(*stored, out.old_, transform);
    if (out.object_) return out;
    TRY(auto whole, transform(*out.old_));
    if (is_status && may_lend_spec(*stored) && has_equal_spec(*whole, *out.old_))
        out.object_ = api::with_spec_of(out.old_, std::move(whole));
    else
        out.object_ = std::move(whole);
    return out;
}

Draft Draft::of_copy(const CachedPtr& stored) {
    Draft out(nullptr);
    out.stored_ = stored;
    out.old_ = stored->object();
    out.object_ = may_lend_spec(*stored)
                      ? api::with_spec_of(out.old_, api::clone(*api::without_spec(out.old_)))
                      : api::clone(*out.old_);
    return out;
}

bool Draft::borrows_spec() const {
    return old_ && api::shares_spec(*object_, *old_);
}

std::string Draft::message() const {
    if (!borrows_spec()) return api::stable_bytes(*object_);
    const std::string rest = api::stable_bytes(*api::without_spec(object_));
    std::string_view status = rest;
    api::wire::Field metadata;
    CHECK(api::wire::take_field(&status, &metadata));
    std::string out;
    out.reserve(rest.size() + stored_->sections().spec()->pattern().size());
    out.append(rest, 0, rest.size() - status.size());
    stored_->sections().append_spec(&out);
    out.append(status);
    return out;
}

void Draft::encode(const api::ResourceInfo& resource) {
    // The version is the datastore's revision, and no part of the value.
    std::unique_ptr<std::string> version(meta()->release_resourceversion());
    const std::string bytes = message();
    meta()->set_allocated_resourceversion(version.release());
    value_ = envelope_of(resource, bytes);
    sections_ = api::Sections::of_message(*object_->GetDescriptor(), bytes,
                                          stored_ ? &stored_->sections() : nullptr);
    if (sections_ && sections_->spec() != nullptr) sections_->spec()->note_defaults();
}

void Draft::keep_only_bytes() {
    object_.reset();
    old_.reset();
}

std::string envelope_of(const api::ResourceInfo& resource, std::string_view message) {
    return api::encode_envelope_raw(
        {.api_version = std::string(api::storage_version_of(resource).api_version),
         .kind = std::string(resource.kind)},
        message);
}

}  // namespace apiserver
