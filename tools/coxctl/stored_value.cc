#include "tools/coxctl/stored_value.h"

#include <memory>

#include "api/codec/envelope.h"
#include "api/scheme.h"

namespace tools {

namespace {

std::optional<boost::json::value> object_in_json(std::string_view text) {
    if (!text.starts_with('{')) return std::nullopt;
    auto parsed = api::parse_json(text);
    if (!parsed) return std::nullopt;
    for (const char* field : {"apiVersion", "kind", "metadata"})
        if (!parsed->as_object().contains(field)) return std::nullopt;
    return std::move(*parsed);
}

}  // namespace

std::optional<boost::json::value> stored_object(std::string_view value) {
    if (!api::is_envelope(value)) return object_in_json(value);
    const auto envelope = api::decode_envelope(value);
    if (!envelope) return std::nullopt;
    const auto& [api_version, kind] = envelope->type;
    const std::unique_ptr<google::protobuf::Message> message(
        api::new_message(api::message_name_of(api_version, kind)));
    if (message == nullptr ||
        !message->ParseFromArray(envelope->raw.data(), static_cast<int>(envelope->raw.size())) ||
        !api::canonicalize(message.get()))
        return std::nullopt;
    auto parsed = api::parse_json(api::to_json(*message, envelope->type));
    if (!parsed) return std::nullopt;
    return std::move(*parsed);
}

}  // namespace tools
