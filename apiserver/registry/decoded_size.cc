#include "apiserver/registry/decoded_size.h"

#include <fmt/format.h>

#include "api/kinds/kind_rules.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"

namespace apiserver {
namespace {

// Of a built-in kind. Typical objects grow about fivefold when they are decoded.
constexpr std::size_t kMaxExpansion = 24;
constexpr std::size_t kFreeBytes = 128 << 10;
// Of a pod's spec, and of a template's. The difference is for what a pod gets besides its template.
constexpr std::size_t kFreePodBytes = 2 << 20, kFreeTemplateBytes = kFreeBytes / 2;
// A volume has a pointer for each kind of source.
constexpr std::size_t kFreeVolumeBytes = sizeof(api::core::VolumeSource);

bool is_pod(const api::Message& object) {
    return object.GetDescriptor() == api::core::Pod::descriptor();
}

// The spec of a pod, or of a workload's template; otherwise null.
const api::Message* pod_spec_of(const api::Message& object) {
    const auto* type = object.GetDescriptor();
    if (type == api::core::PodSpec::descriptor()) return &object;
    for (const char* name : {"spec", "template", "jobTemplate"})
        if (const auto* field = type->FindFieldByName(name); field && field->message_type())
            return pod_spec_of(object.GetReflection()->GetMessage(object, field));
    return nullptr;
}

base::Status check_expansion(const char* what, std::size_t encoded, std::size_t decoded,
                             std::size_t free) {
    if (decoded <= free + (kMaxExpansion * encoded)) return {};
    return api::request_entity_too_large(
        fmt::format("the {}'s {} bytes decode to {}, and the limit is {} times its size plus {}",
                    what, encoded, decoded, kMaxExpansion, free));
}

base::Status check_limits(const api::ResourceInfo& resource, const api::Message& object) {
    const std::string encoded = object.SerializeAsString();
    api::Budget budget;
    budget.allow_for(resource);
    budget.draw_encoded(*object.GetDescriptor(), encoded);
    if (budget.exceeded()) return budget.error();
    if (kinds::rules_of(resource).facts().expands_freely) return {};
    const api::Message* spec = pod_spec_of(object);
    const std::size_t of_volumes =
        spec == nullptr ? 0
                        : kFreeVolumeBytes * api::as<api::core::PodSpec>(*spec).volumes().size();
    TRY_VOID(
        check_expansion("object", encoded.size(), budget.used().bytes, kFreeBytes + of_volumes));
    // A template makes any number of pods, and those lack the rest of its object.
    if (spec == nullptr) return {};
    return check_expansion("pod spec", spec->ByteSizeLong(), api::Budget::size_of(*spec).bytes,
                           (is_pod(object) ? kFreePodBytes : kFreeTemplateBytes) + of_volumes);
}

bool exceeds_budget(const api::ResourceInfo& resource, const api::Message& object,
                    std::size_t margins) {
    constexpr api::Budget::Size kMargin{.elements = 2000, .bytes = 128 << 10};
    api::Budget budget;
    budget.allow_for(resource);
    budget.extend({.elements = margins * kMargin.elements, .bytes = margins * kMargin.bytes});
    return !budget.draw_encoded(*object.GetDescriptor(), object.SerializeAsString());
}

}  // namespace

bool is_small(const api::Message& object, const api::Sections& sections, std::size_t stored_bytes) {
    const std::size_t decoded = sections.decoded_bytes();
    if (decoded <= kFreeTemplateBytes) return true;
    // Half of the free bytes make up for the envelope. An element has at least 32 bytes.
    static_assert(kFreePodBytes / api::Budget::kElementBytes < api::Budget::kRequest.elements);
    return decoded <= std::min(kFreePodBytes, (kFreeBytes / 2) + (kMaxExpansion * stored_bytes)) &&
           (is_pod(object) || pod_spec_of(object) == nullptr);
}

base::Status check_decoded_size(const api::ResourceInfo& resource, const api::Message& object,
                                const api::Message* old, std::string_view subresource) {
    base::Status fits = check_limits(resource, object);
    if (fits || old == nullptr || check_limits(resource, *old)) return fits;
    const auto now = api::Budget::size_of(object);
    const auto before = api::Budget::size_of(*old);
    if (now.bytes <= before.bytes && now.elements <= before.elements) return {};
    // No write reaches the second margin, so only an earlier release can have stored such an
    // object.
    const bool may_grow = !exceeds_budget(resource, object, 1) || exceeds_budget(resource, *old, 2);
    return !subresource.empty() && may_grow ? base::Status() : fits;
}

}  // namespace apiserver
