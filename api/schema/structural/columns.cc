// apiextensions-apiserver's pkg/registry/customresource/tableconvertor.

#include "api/schema/structural/columns.h"

#include <boost/json.hpp>
#include <cmath>

#include "api/codec/scalars.h"
#include "api/human_duration.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/schema/structural/node.h"
#include "api/schema/structural/numbers.h"

namespace api::structural {

namespace json = boost::json;

namespace {

std::string age(std::string_view time, std::chrono::system_clock::time_point now) {
    const auto t = codec::parse_rfc3339(time, false);
    if (!t) return "<invalid>";
    return human_duration(
        std::chrono::seconds(std::chrono::system_clock::to_time_t(now) - t->seconds));
}

// Any value as text, as Go prints it.
json::value as_text(const json::value& v) {
    if (v.is_string()) return v;
    if (v.is_null()) return "<no value>";
    return json::string(shown(v));
}

json::value cell(const json::value& v, std::string_view type,
                 std::chrono::system_clock::time_point now) {
    if (type == "string") return as_text(v);
    if (type == "integer" && is_integer(v)) return v;
    if (type == "integer" && is_number(v) && is_whole(std::trunc(as_double(v))))
        return static_cast<std::int64_t>(as_double(v));
    if (type == "number" && is_number(v)) return as_double(v);
    if (type == "boolean" && v.is_bool()) return v;
    if (type == "date" && v.is_string())
        return json::string(age({v.get_string().data(), v.get_string().size()}, now));
    return nullptr;
}

json::object definition(std::string_view name, std::string_view type, std::string_view format,
                        std::string_view description, int priority) {
    return {{"name", name},
            {"type", type},
            {"format", format},
            {"description", description},
            {"priority", priority}};
}

}  // namespace

Columns::Columns(const Version& version) {
    definitions_.push_back(definition("Name", "string", "name", "", 0));
    projection_.add({"metadata", "name"});
    const auto add = [&](const auto& column) {
        auto path = JsonPath::parse(column.jsonpath());
        if (path) projection_.add(path->leading_names());
        columns_.push_back({column.type(), path ? std::move(*path) : JsonPath(), path.has_value()});
        definitions_.push_back(definition(column.name(), column.type(), column.format(),
                                          column.description().empty()
                                              ? "Custom resource definition column (in JSONPath "
                                                "format): " +
                                                    column.jsonpath()
                                              : column.description(),
                                          column.priority()));
    };
    for (const auto& column : version.additionalprintercolumns())
        add(column);
    if (version.additionalprintercolumns_size() > 0) return;
    std::remove_cvref_t<decltype(version.additionalprintercolumns(0))> created;
    created.set_name("Age");
    created.set_type("date");
    created.set_jsonpath(".metadata.creationTimestamp");
    add(created);
}

json::array Columns::cells(const json::object& object,
                           std::chrono::system_clock::time_point now) const {
    json::array out;
    const json::value* metadata = object.if_contains("metadata");
    const json::value* name = metadata == nullptr || !metadata->is_object()
                                  ? nullptr
                                  : metadata->get_object().if_contains("name");
    out.push_back(name == nullptr ? json::value("") : *name);
    for (const auto& column : columns_) {
        const auto found =
            column.readable ? column.path.find(object) : std::vector<const json::value*>();
        out.push_back(found.empty() ? json::value() : cell(*found[0], column.type, now));
    }
    return out;
}

}  // namespace api::structural
