#include "apiserver/registry/decoded_size.h"

#include <fmt/format.h>

#include "api/shared_spec.h"
#include "api/status.h"
#include "kinds/kind_rules.h"

namespace apiserver {
namespace {

// Of a built-in kind. Typical objects grow about fivefold when they are decoded.
constexpr std::size_t kMaxExpansion = 24;
constexpr std::size_t kFreeBytes = 128 << 10;
using kinds::kMaxSpecBytes;

base::Status check_limits(const api::ResourceInfo& resource, const api::Message& object) {
    const std::string encoded = object.SerializeAsString();
    api::Budget budget;
    budget.allow_for(resource);
    budget.draw_encoded(*object.GetDescriptor(), encoded);
    if (budget.exceeded()) return budget.error();
    const std::size_t decoded = budget.used().bytes;
    const kinds::Facts& facts = kinds::rules_of(resource).facts();
    if (facts.expands_freely) return {};
    if (decoded > kFreeBytes + (kMaxExpansion * encoded.size()))
        return api::request_entity_too_large(fmt::format(
            "the object's {} bytes decode to {}, and the limit is {} times its size plus {}",
            encoded.size(), decoded, kMaxExpansion, kFreeBytes));
    if (decoded <= kMaxSpecBytes || !facts.bounds_spec) return {};
    const auto* spec = api::spec_field(*object.GetDescriptor());
    if (api::Budget::size_of(object.GetReflection()->GetMessage(object, spec)).bytes >
        kMaxSpecBytes)
        return api::request_entity_too_large(
            fmt::format("spec: exceeded the limit of {} decoded bytes", kMaxSpecBytes));
    return {};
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

bool is_small(const api::Sections& object, std::size_t stored_bytes) {
    // Half of the free bytes make up for the envelope. An element has at least 32 bytes.
    static_assert(kMaxSpecBytes / api::Budget::kElementBytes < api::Budget::kRequest.elements);
    return object.decoded_bytes() <=
           std::min(kMaxSpecBytes, (kFreeBytes / 2) + (kMaxExpansion * stored_bytes));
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
