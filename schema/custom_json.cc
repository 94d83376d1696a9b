#include "schema/custom_json.h"

#include <fmt/format.h>

namespace api {

std::optional<std::string> answer_as_stored(const ResourceInfo& resource, std::string_view stored,
                                            std::int64_t revision) {
    if (revision < resource.complete_since) return std::nullopt;
    const std::string head = fmt::format(R"({{"kind":"{}","apiVersion":"{}/{}","metadata":{{")",
                                         resource.kind, resource.group, resource.version);
    if (!stored.starts_with(head) || stored.find('\n') != std::string_view::npos)
        return std::nullopt;
    stored.remove_prefix(head.size());
    if (stored.find("resourceVersion") != std::string_view::npos) return std::nullopt;
    return fmt::format(R"({}resourceVersion":"{}","{})", head, revision, stored);
}

}  // namespace api
