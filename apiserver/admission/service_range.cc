#include "apiserver/admission/service_range.h"

#include <algorithm>

#include "api/proto/networking_v1.pb.h"
#include "api/v1.h"

namespace apiserver {

std::vector<api::AddressRange> service_ranges(CacheSet& caches,
                                              const std::vector<api::AddressRange>& first) {
    const auto& all = caches.of(api::resource_of<api::networking::ServiceCIDR>()).objects();
    if (all.empty()) return first;
    std::vector<api::AddressRange> out;
    for (const auto& [key, cached] : all) {
        const auto range = api::as<api::networking::ServiceCIDR>(cached->object());
        const auto& conditions = range->status().conditions();
        const bool closed = std::any_of(conditions.begin(), conditions.end(), [](const auto& c) {
            return c.type() == "Ready" && c.status() != "True";
        });
        if (api::is_deleting(*range) || closed) continue;
        for (const auto& text : range->spec().cidrs()) {
            if (const auto cidr = api::read_cidr(text))
                out.push_back({cidr->address.network(cidr->length), cidr->length});
        }
    }
    return out;
}

Order::Order(std::uint32_t room, std::uint64_t random) {
    // As many as upstream leaves.
    constexpr std::uint32_t kLeast = 16, kMost = 256, kPart = 16;
    left_free_ = room <= kLeast ? 0 : std::clamp(room / kPart, kLeast, kMost);
    rest_ = room - left_free_;
    begin_ = rest_ == 0 ? 0 : static_cast<std::uint32_t>(random % rest_);
}

std::optional<std::uint32_t> Order::next() {
    if (told_ == left_free_ + rest_) return std::nullopt;
    const std::uint32_t i = told_++;
    return i < rest_ ? left_free_ + (begin_ + i) % rest_ : i - rest_;
}

}  // namespace apiserver
