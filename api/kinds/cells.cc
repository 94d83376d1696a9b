#include "api/kinds/cells.h"

#include <fmt/format.h>

#include "api/human_duration.h"
#include "api/proto/core_v1_podspec.pb.h"

namespace kinds {

std::string CellContext::age(const api::meta::Time& t) const {
    if (t.seconds() == 0) return "<unknown>";
    return api::human_duration(
        std::chrono::duration_cast<std::chrono::seconds>(now - api::from_time(t)));
}

std::string age_of(const api::Message& object, const CellContext& context) {
    return context.age(api::meta_of(object).creationtimestamp());
}

std::string shortened(const std::vector<std::string>& items) {
    constexpr std::size_t kShown = 3;
    std::string out;
    for (std::size_t i = 0; i < items.size() && i < kShown; ++i)
        out += (out.empty() ? "" : ",") + items[i];
    if (items.size() > kShown) out += fmt::format(" + {} more...", items.size() - kShown);
    return out;
}

std::string selector_text(const api::Labels& labels) {
    return or_none(api::LabelSelector::from_set(labels).to_string());
}

std::string selector_text(const api::meta::LabelSelector& selector) {
    const auto parsed = api::LabelSelector::from(selector);
    return parsed ? or_none(parsed->to_string()) : "<error>";
}

std::string container_names(const api::core::PodSpec& spec) {
    return joined(spec.containers(), [](const auto& c) { return c.name(); });
}

std::string container_images(const api::core::PodSpec& spec) {
    return joined(spec.containers(), [](const auto& c) { return c.image(); });
}

}  // namespace kinds
