#include "apiserver/registry/decoded_size.h"

#include <fmt/format.h>

#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"

namespace apiserver {
namespace {

// Of a built-in kind. Typical objects grow about fivefold when they are decoded.
constexpr std::size_t kMaxExpansion = 24;
constexpr std::size_t kFreeBytes = 128 << 10;
// One template makes any number of pods.
constexpr std::size_t kMaxPodSpecBytes = 2 << 20;

base::Status check_limits(const api::ResourceInfo& resource, const api::Message& object) {
    const std::string encoded = object.SerializeAsString();
    api::Budget budget;
    budget.allow_for(resource);
    budget.draw_encoded(*object.GetDescriptor(), encoded);
    if (budget.exceeded()) return budget.error();
    const std::size_t decoded = budget.used().bytes;
    if (resource.custom != nullptr || resource.kind == "CustomResourceDefinition") return {};
    if (decoded > kFreeBytes + (kMaxExpansion * encoded.size()))
        return api::request_entity_too_large(fmt::format(
            "the object's {} bytes decode to {}, and the limit is {} times its size plus {}",
            encoded.size(), decoded, kMaxExpansion, kFreeBytes));
    if (decoded > kMaxPodSpecBytes && resource.kind == "Pod" &&
        api::Budget::size_of(api::as<api::core::Pod>(object).spec()).bytes > kMaxPodSpecBytes)
        return api::request_entity_too_large(
            fmt::format("spec: exceeded the limit of {} decoded bytes", kMaxPodSpecBytes));
    return {};
}

}  // namespace

base::Status check_decoded_size(const api::ResourceInfo& resource, const api::Message& object,
                                const api::Message* old, std::string_view subresource) {
    base::Status fits = check_limits(resource, object);
    if (fits || old == nullptr || check_limits(resource, *old)) return fits;
    const bool grows = api::Budget::size_of(object).bytes > api::Budget::size_of(*old).bytes;
    return grows && subresource.empty() ? fits : base::Status();
}

}  // namespace apiserver
