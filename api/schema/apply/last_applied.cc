#include "api/schema/apply/last_applied.h"

#include <boost/json/parse.hpp>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/codec/json_equal.h"

namespace api::apply {

namespace json = boost::json;

namespace {

constexpr std::string_view kAnnotation = "kubectl.kubernetes.io/last-applied-configuration";
constexpr std::size_t kMaxAnnotations = 256 << 10;

json::object* annotations_of(json::value* object) {
    for (const char* name : {"metadata", "annotations"}) {
        json::object* map = object == nullptr ? nullptr : object->if_object();
        object = map == nullptr ? nullptr : map->if_contains(name);
    }
    return object == nullptr ? nullptr : object->if_object();
}

// Null when there is no such annotation.
const json::string* last_applied(const json::object* annotations) {
    const auto* value = annotations == nullptr ? nullptr : annotations->if_contains(kAnnotation);
    const auto* text = value == nullptr ? nullptr : value->if_string();
    return text == nullptr || text->empty() ? nullptr : text;
}

}  // namespace

std::vector<Conflict> without_last_applied(std::vector<Conflict> conflicts, const json::value& live,
                                           const std::string& api_version, const Type& type) {
    json::value copy = live;
    const json::string* text = last_applied(annotations_of(&copy));
    if (text == nullptr) return conflicts;
    const auto parsed = parse_json(*text, Budget());
    const json::value config = parsed ? *parsed : json::value();
    const auto* version =
        config.is_object() ? config.get_object().if_contains("apiVersion") : nullptr;
    if (version == nullptr || !json_equal(*version, json::value(api_version))) return conflicts;
    const Difference since = compare(config, live, type);
    const FieldSet still =
        fields_of(config, type).difference(since.changed()).difference(since.removed);
    for (Conflict& conflict : conflicts)
        conflict.fields = conflict.fields.difference(still);
    std::erase_if(conflicts, [](const Conflict& c) { return c.fields.empty(); });
    return conflicts;
}

void renew_last_applied(json::value* object, const json::value& config) {
    json::object* annotations = annotations_of(object);
    if (last_applied(annotations) == nullptr) return;
    json::value said = config;
    if (json::object* own = annotations_of(&said)) own->erase(kAnnotation);
    // With a line's end, as kubectl writes it.
    const std::string text = json_text(said) + "\n";
    std::size_t size = kAnnotation.size() + text.size();
    for (const auto& [name, value] : *annotations)
        if (std::string_view(name) != kAnnotation && value.is_string())
            size += name.size() + value.get_string().size();
    if (size > kMaxAnnotations)
        annotations->erase(kAnnotation);
    else
        annotations->insert_or_assign(kAnnotation, text);
}

}  // namespace api::apply
