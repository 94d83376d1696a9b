#include "apiserver/registry/draft.h"

#include "api/codec/envelope.h"
#include "api/codec/equal.h"
#include "api/codec/wire.h"
#include "api/release.h"
#include "api/shared_spec.h"
#include "api/util.h"
#include "kinds/kind_rules.h"

namespace apiserver {
namespace {

// A spec that another server or an earlier release stored may lack a default, which the first
// write here adds.
bool may_lend_spec(const Cached& stored, std::string_view subresource) {
    if (subresource != "status" || !stored.is_protobuf()) return false;
    const api::Section* const spec = stored.sections().spec();
    return spec != nullptr && spec->has_defaults() &&
           kinds::rules_of(stored.resource()).facts().independent_status;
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
    const bool may_borrow = may_lend_spec(*stored, subresource);
    if (may_borrow && context.ignores_spec) {
        // An error may quote the whole object, so it comes from the second call.
        if (auto rest = transform(*api::without_spec(out.old_))) {
            out.object_ = api::with_spec_of(out.old_, std::move(*rest));
            return out;
        }
    }
    TRY(auto whole, transform(*out.old_));
    if (may_borrow && has_equal_spec(*whole, *out.old_))
        out.object_ = api::with_spec_of(out.old_, std::move(whole));
    else
        out.object_ = std::move(whole);
    return out;
}

void Draft::encode(const api::ResourceInfo& resource) {
    // The version is the datastore's revision, and no part of the value.
    std::unique_ptr<std::string> version(meta()->release_resourceversion());
    std::string message;
    if (old_ && api::shares_spec(*object_, *old_)) {
        const std::string rest = api::stable_bytes(*api::without_spec(object_));
        std::string_view status = rest;
        api::wire::Field metadata;
        CHECK(api::wire::take_field(&status, &metadata));
        message.reserve(rest.size() + stored_->sections().spec()->pattern().size());
        message.append(rest, 0, rest.size() - status.size());
        stored_->sections().append_spec(&message);
        message.append(status);
    } else {
        message = api::stable_bytes(*object_);
    }
    meta()->set_allocated_resourceversion(version.release());
    value_ = api::encode_envelope_raw(
        {.api_version = std::string(api::storage_version_of(resource).api_version),
         .kind = std::string(resource.kind)},
        message);
    sections_ = api::Sections::of_message(*object_->GetDescriptor(), message);
    if (sections_ && sections_->spec() != nullptr) sections_->spec()->note_defaults();
}

void Draft::keep_only_bytes() {
    object_.reset();
    old_.reset();
}

}  // namespace apiserver
