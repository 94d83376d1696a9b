#include "api/schema/custom_json.h"

#include <fmt/format.h>

namespace api {

std::optional<std::string> answer_as_stored(const ResourceInfo& resource, std::string_view stored,
                                            std::int64_t revision) {
    constexpr std::string_view kMetadata = R"(","metadata":{")";
    auto head = fmt::format(R"({{"kind":"{}","apiVersion":"{}/)", resource.kind, resource.group);
    if (!stored.starts_with(head)) return std::nullopt;
    stored.remove_prefix(stored.find('"', head.size()));
    if (!stored.starts_with(kMetadata) || stored.find('\n') != stored.npos) return std::nullopt;
    stored.remove_prefix(kMetadata.size());
    // Few other bytes are a V, so this is much faster than searching for the whole name.
    for (std::size_t at = 0; (at = stored.find(R"(Version":)", at)) != stored.npos; ++at)
        if (stored.substr(0, at).ends_with("resource")) return std::nullopt;
    head += fmt::format(R"({}{}resourceVersion":"{}",")", resource.version, kMetadata, revision);
    head += stored;
    return head;
}

}  // namespace api
