#include "api/schema/structural/node.h"

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <cmath>
#include <limits>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/proto/meta_v1.pb.h"
#include "api/schema/cel/formats.h"
#include "api/schema/cel/pattern.h"
#include "api/schema/structural/rules.h"

namespace api::structural {

namespace json = boost::json;

Node::Node() = default;
Node::~Node() = default;

const Node* Node::field(std::string_view name) const {
    const auto it = properties.find(name);
    return it != properties.end() ? it->second.get() : additional.get();
}

namespace {

Node::Type type_of(std::string_view name) {
    using Type = Node::Type;
    constexpr std::pair<std::string_view, Type> kTypes[] = {
        {"object", Type::kObject},   {"array", Type::kArray},   {"string", Type::kString},
        {"integer", Type::kInteger}, {"number", Type::kNumber}, {"boolean", Type::kBoolean}};
    for (const auto& [text, type] : kTypes)
        if (text == name) return type;
    return Type::kAny;
}

template <class List>
std::vector<Node::Ptr> compile_all(const List& list) {
    std::vector<Node::Ptr> out;
    for (const auto& props : list)
        out.push_back(compile(props));
    return out;
}

// What ObjectMeta knows of a value; the value itself when it is none.
json::value known_metadata(const json::value& value) {
    meta::ObjectMeta read;
    return from_value(value, &read) ? to_value(read) : value;
}

// The schema of an embedded resource's metadata: what ObjectMeta does not know has no default.
Props with_known_defaults(Props metadata) {
    if (metadata.has_default_())
        metadata.mutable_default_()->set_raw(
            json_text(known_metadata(parse_raw(metadata.default_().raw()))));
    for (auto& [name, property] : *metadata.mutable_properties()) {
        if (!property.has_default_()) continue;
        const json::object said{{name, parse_raw(property.default_().raw())}};
        if (known_metadata(said).as_object().empty()) property.clear_default_();
    }
    return metadata;
}

void set_structure(const Props& props, Node* out) {
    out->int_or_string = props.xkubernetesintorstring();
    if (!out->int_or_string) out->type = type_of(props.type());
    out->nullable = props.nullable();
    out->preserve_unknown = props.xkubernetespreserveunknownfields();
    out->embedded = props.xkubernetesembeddedresource();
    out->atomic_map = props.xkubernetesmaptype() == "atomic";
    if (props.xkuberneteslisttype() == "set") out->list_type = Node::ListType::kSet;
    if (props.xkuberneteslisttype() == "map") out->list_type = Node::ListType::kMap;
    out->list_keys.assign(props.xkuberneteslistmapkeys().begin(),
                          props.xkuberneteslistmapkeys().end());
    // A default of null is none.
    if (props.has_default_())
        if (auto value = parse_raw(props.default_().raw()); !value.is_null())
            out->default_value = std::move(value);
    for (const auto& [name, property] : props.properties()) {
        const bool metadata = out->embedded && name == "metadata";
        out->properties.emplace(name, compile(metadata ? with_known_defaults(property) : property));
    }
    if (props.items().has_schema()) out->items = compile(props.items().schema());
    if (!props.has_additionalproperties()) return;
    const auto& additional = props.additionalproperties();
    out->has_additional = true;
    out->additional_allowed = additional.allows() || additional.has_schema();
    if (additional.has_schema()) out->additional = compile(additional.schema());
}

void set_value_checks(const Props& props, Node* out) {
    const std::string type = out->int_or_string ? "" : props.type();
    if (is_checked_format(type, props.format())) out->format = props.format();
    if (props.has_maximum()) out->maximum = props.maximum();
    if (props.has_minimum()) out->minimum = props.minimum();
    if (props.has_multipleof()) out->multiple_of = props.multipleof();
    out->exclusive_maximum = props.exclusivemaximum();
    out->exclusive_minimum = props.exclusiveminimum();
    if (props.has_maxlength()) out->max_length = props.maxlength();
    if (props.has_minlength()) out->min_length = props.minlength();
    if (props.has_maxitems()) out->max_items = props.maxitems();
    if (props.has_minitems()) out->min_items = props.minitems();
    if (props.has_maxproperties()) out->max_properties = props.maxproperties();
    if (props.has_minproperties()) out->min_properties = props.minproperties();
    out->unique_items = props.uniqueitems();
    out->pattern = props.pattern();
    if (!out->pattern.empty())
        if (const auto pattern = cel::Pattern::compile(out->pattern)) out->regex = pattern->regex();
    for (const auto& value : props.enum_())
        out->enumeration.push_back(parse_raw(value.raw()));
    out->required.assign(props.required().begin(), props.required().end());
    out->all_of = compile_all(props.allof());
    out->any_of = compile_all(props.anyof());
    out->one_of = compile_all(props.oneof());
    if (props.has_not_()) out->not_of = compile(props.not_());
}

json::value sorted(const json::value& value) {
    if (const auto* object = value.if_object()) {
        std::map<std::string_view, const json::value*> fields;
        for (const auto& [key, field] : *object)
            fields.emplace(std::string_view(key.data(), key.size()), &field);
        json::object out;
        for (const auto& [key, field] : fields)
            out.emplace(json::string_view(key.data(), key.size()), sorted(*field));
        return out;
    }
    if (const auto* array = value.if_array()) {
        json::array out;
        for (const auto& item : *array)
            out.push_back(sorted(item));
        return out;
    }
    return value;
}

}  // namespace

Node::Ptr compile(const Props& props, bool root) {
    auto out = std::make_unique<Node>();
    set_structure(props, out.get());
    set_value_checks(props, out.get());
    if (out->default_value) read_embedded(&*out->default_value, *out);
    out->rule_type = rule_type(*out, root);
    out->rules = compile_rules(props, *out);
    const auto has_rules = [](const Node::Ptr& node) { return node != nullptr && node->any_rules; };
    out->any_rules = !out->rules.empty() || has_rules(out->items) || has_rules(out->additional) ||
                     std::any_of(out->properties.begin(), out->properties.end(),
                                 [&](const auto& p) { return has_rules(p.second); });
    return out;
}

std::string_view type_names(const Node& node) {
    if (node.int_or_string) return "integer,string";
    switch (node.type) {
        case Node::Type::kObject:
            return "object";
        case Node::Type::kArray:
            return "array";
        case Node::Type::kString:
            return "string";
        case Node::Type::kInteger:
            return "integer";
        case Node::Type::kNumber:
            return "number";
        case Node::Type::kBoolean:
            return "boolean";
        case Node::Type::kAny:
            break;
    }
    return "";
}

json::value parse_raw(std::string_view text) {
    auto out = parse_json(text, response_budget());
    return out ? std::move(*out) : json::value();
}

std::string go_float(double value) {
    char buffer[400];
    const double size = std::abs(value);
    const auto format = size != 0 && (size < 1e-4 || size >= 1e21) ? std::chars_format::scientific
                                                                   : std::chars_format::fixed;
    return {buffer, std::to_chars(buffer, buffer + sizeof buffer, value, format).ptr};
}

std::string shown(const json::value& value) {
    if (value.is_double()) return go_float(value.get_double());
    return json_text(sorted(value));
}

bool is_integer(const json::value& v) {
    return v.is_int64() ||
           (v.is_uint64() && v.get_uint64() <= std::numeric_limits<std::int64_t>::max());
}

bool is_number(const json::value& v) {
    return v.is_int64() || v.is_uint64() || v.is_double();
}

double as_double(const json::value& v) {
    if (v.is_int64()) return static_cast<double>(v.get_int64());
    if (v.is_uint64()) return static_cast<double>(v.get_uint64());
    return v.get_double();
}

}  // namespace api::structural
