#include "api/schema/openapi/foreign.h"

#include <vector>

#include "api/codec/bounded.h"
#include "api/codec/json.h"

namespace api {
namespace {

namespace json = boost::json;

constexpr std::string_view kDefinitions = "#/definitions/";

// Null when there is no such object.
const json::value* target_of(std::string_view reference, const json::value& document) {
    boost::system::error_code ec;
    const auto* found = document.find_pointer(reference.substr(1), ec);
    return found != nullptr && found->is_object() ? found : nullptr;
}

// Innermost first.
template <class Visit>
void for_references(json::value& value, const Visit& visit) {
    if (auto* list = value.if_array())
        for (auto& one : *list)
            for_references(one, visit);
    if (auto* fields = value.if_object())
        for (auto& one : *fields)
            for_references(one.value(), visit);
    if (const auto reference = api::string_member(value, "$ref"); !reference.empty())
        visit(reference, &value);
}

}  // namespace

base::Result<ForeignApi> read_foreign_api(std::string_view text, std::string_view prefix) {
    TRY(const json::value document, parse_json(text, response_budget()));
    Budget copies;
    const auto* paths = target_of("#/paths", document);
    if (paths == nullptr) return base::invalid_argument("the OpenAPI document has no paths");
    std::vector<std::string> needed;
    const auto need = [&](const std::string& reference, json::value*) {
        needed.push_back(reference);
    };
    const auto write_out = [&](const std::string& reference, json::value* at) {
        const auto* target = target_of(reference, document);
        if (target != nullptr && !reference.starts_with(kDefinitions) && copies.draw_value(*target))
            *at = *target;
    };
    ForeignApi out;
    for (const auto& [path, item] : paths->get_object()) {
        if (!path.starts_with(prefix)) continue;
        for_references(out.paths[path] = item, write_out);
        if (copies.exceeded()) return copies.error();
        for_references(out.paths[path], need);
    }
    while (!needed.empty()) {
        const std::string reference = std::move(needed.back());
        needed.pop_back();
        const auto* target = target_of(reference, document);
        if (target == nullptr || reference.rfind('/') != kDefinitions.size() - 1 ||
            !reference.starts_with(kDefinitions))
            return base::invalid_argument(reference + " does not refer to a schema definition");
        const std::string name = reference.substr(kDefinitions.size());
        if (!out.definitions.contains(name)) for_references(out.definitions[name] = *target, need);
    }
    return out;
}

}  // namespace api
