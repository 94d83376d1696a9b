// Schemas of definitions: apiextensions-apiserver's
// pkg/apis/apiextensions/validation/validation.go, validateCustomResourceDefinitionValidation and
// what it calls.

#include <fmt/format.h>
#include <google/protobuf/reflection.h>

#include <algorithm>
#include <boost/json.hpp>
#include <set>

#include "api/codec/json.h"
#include "api/field_errors.h"
#include "base/ascii.h"
#include "api/schema/structural/definition_checks.h"
#include "api/schema/structural/field_path.h"
#include "api/schema/structural/rule_cost.h"
#include "api/schema/structural/rules.h"
#include "base/split.h"

namespace api::structural {
namespace {

bool is_list(const Props& s, std::string_view type) {
    return s.has_xkuberneteslisttype() && s.xkuberneteslisttype() == type;
}

std::string told(const google::protobuf::RepeatedPtrField<std::string>& list) {
    boost::json::array out;
    for (const auto& text : list)
        out.push_back(boost::json::string(text));
    return shown(out);
}

// What holds for a part of the schema because of what is around it.
struct Around {
    bool defaults = true;
    std::string no_defaults_because;
    bool in_metadata = false;
    // The innermost part below which an old value cannot be told to belong to a new one; "": none.
    std::string uncorrelatable;
    bool structural = true;  // not within allOf and its kin, and the whole schema is structural
};

class Checker {
  public:
    Checker(const Leniency& leniency, FieldErrors* errors)
        : leniency_(leniency), errors_(*errors) {}

    // `node` is null where `around` is not structural.
    void schema(const Props& s, const Node* node, const std::string& path, const Around& around,
                bool root = false);
    FieldErrors take_rule_errors() { return std::move(rule_errors_); }

  private:
    void forbidden(const std::string& path, std::string detail) {
        add_error(&errors_, FieldError::forbidden(path, std::move(detail)));
    }
    void required(const std::string& path, std::string detail) {
        add_error(&errors_, FieldError::required(path, std::move(detail)));
    }
    void invalid(const std::string& path, std::string_view value, std::string detail) {
        add_error(&errors_, FieldError::invalid(path, value, std::move(detail)));
    }

    void unsupported(const Props& s, const std::string& path, const Around& around);
    void children(const Props& s, const Node* node, const std::string& path, const Around& around,
                  bool root);
    void extensions(const Props& s, const std::string& path);
    void set_items(const Props& s, const std::string& path);
    void keyed_list(const Props& s, const std::string& path);
    void rule_texts(const Props& s, const Node* node, const std::string& path);

    const Leniency& leniency_;
    FieldErrors& errors_;
    FieldErrors rule_errors_;
};

void Checker::schema(const Props& s, const Node* node, const std::string& path,
                     const Around& around, bool root) {
    const std::size_t before = errors_.size();
    unsupported(s, path, around);
    if (s.uniqueitems())
        forbidden(
            path + ".uniqueItems",
            "uniqueItems cannot be set to true since the runtime complexity becomes quadratic");
    children(s, node, path, around, root);
    extensions(s, path);
    set_items(s, path);
    if (is_list(s, "map")) keyed_list(s, path);
    if (s.xkubernetesvalidations_size() == 0) return;
    rule_texts(s, node, path);
    if (errors_.size() == before && has_room(&errors_) && around.structural && node != nullptr)
        check_rules(s, *node, around.uncorrelatable, path, &rule_errors_);
}

void Checker::unsupported(const Props& s, const std::string& path, const Around& around) {
    static const std::set<std::string> kTypes = {"array",  "boolean", "integer",
                                                 "number", "object",  "string"};
    if (!s.type().empty() && !kTypes.contains(s.type()))
        add_error(&errors_, FieldError::not_supported(path + ".type", s.type(),
                                                      {kTypes.begin(), kTypes.end()}));
    if (s.has_default_() && !around.defaults)
        forbidden(path + ".default", "must not be set" + around.no_defaults_because);
    const auto refuse = [&](bool there, const char* name) {
        if (there) forbidden(path + "." + name, std::string(name) + " is not supported");
    };
    refuse(!s.id().empty(), "id");
    refuse(s.has_additionalitems(), "additionalItems");
    refuse(!s.patternproperties().empty(), "patternProperties");
    refuse(!s.definitions().empty(), "definitions");
    refuse(!s.dependencies().empty(), "dependencies");
    refuse(s.has_ref(), "$ref");
    if (s.type() == "null")
        forbidden(path + ".type", "type cannot be set to null, use nullable as an alternative");
    if (s.items().jsonschemas_size() > 0)
        forbidden(path + ".items", "items must be a schema object and not an array");
    if (around.in_metadata && s.xkubernetesembeddedresource())
        forbidden(path + ".x-kubernetes-embedded-resource",
                  "must not be used inside of resource meta");
}

void Checker::children(const Props& s, const Node* node, const std::string& path,
                       const Around& around, bool root) {
    const auto child = [&](const Props& schema, const Node* its_node, const std::string& name,
                           const Around& its_around) {
        this->schema(schema, its_node, path + "." + name, its_around);
    };
    if (s.has_additionalproperties()) {
        const auto& additional = s.additionalproperties();
        if (!s.properties().empty() && (!additional.allows() || additional.has_schema()))
            forbidden(path + ".additionalProperties",
                      "additionalProperties and properties are mutual exclusive");
        Around below = around;
        if (around.in_metadata) {
            below.defaults = false;
            below.no_defaults_because = " inside additionalProperties applying to object metadata";
        }
        if (additional.has_schema())
            child(additional.schema(), node == nullptr ? nullptr : node->additional.get(),
                  "additionalProperties", below);
    }
    const std::set<std::string_view> kMeta = {"metadata", "kind", "apiVersion"};
    const std::string& map_type = s.xkubernetesmaptype();
    const bool known_map = map_type.empty() || map_type == "granular" || map_type == "atomic";
    for (const auto& [name, property] : s.properties()) {
        Around below = around;
        if (!known_map && below.uncorrelatable.empty()) below.uncorrelatable = path;
        if ((root || s.xkubernetesembeddedresource()) && kMeta.contains(name)) {
            below.in_metadata = true;
            below.defaults = around.defaults && !root;
            if (root) below.no_defaults_because = " in top-level " + name;
        }
        const Node* its_node =
            node == nullptr ? nullptr : node->properties.find(name)->second.get();
        schema(property, its_node, property_path(path, name), below);
    }
    if (s.items().has_schema()) {
        Around below = around;
        if (!is_list(s, "map") && below.uncorrelatable.empty()) below.uncorrelatable = path;
        child(s.items().schema(), node == nullptr ? nullptr : node->items.get(), "items", below);
    }
    Around nested = around;
    nested.structural = false;
    const auto list = [&](const auto& schemas, const char* name) {
        for (int i = 0; i < schemas.size(); ++i)
            child(schemas[i], nullptr, fmt::format("{}[{}]", name, i), nested);
    };
    if (s.has_not_()) child(s.not_(), nullptr, "not", nested);
    list(s.allof(), "allOf");
    list(s.oneof(), "oneOf");
    list(s.anyof(), "anyOf");
}

void Checker::extensions(const Props& s, const std::string& path) {
    if (s.has_xkubernetespreserveunknownfields() && !s.xkubernetespreserveunknownfields())
        add_error(&errors_, FieldError::invalid_raw(path + ".x-kubernetes-preserve-unknown-fields",
                                                    "false", "must be true or undefined"));
    const auto needs_type = [&](bool there, const char* name, const char* type) {
        if (!there || s.type() == type) return;
        const std::string why = fmt::format("must be {} if {} is specified", type, name);
        if (s.type().empty())
            required(path + ".type", why);
        else
            invalid(path + ".type", s.type(), why);
    };
    const auto one_of = [&](const std::string& value, const char* name,
                            const std::vector<std::string>& all) {
        if (std::find(all.begin(), all.end(), value) == all.end())
            add_error(&errors_, FieldError::not_supported(path + "." + name, value, all));
    };
    needs_type(s.has_xkubernetesmaptype(), "x-kubernetes-map-type", "object");
    needs_type(s.has_xkuberneteslisttype(), "x-kubernetes-list-type", "array");
    if (s.has_xkubernetesmaptype())
        one_of(s.xkubernetesmaptype(), "x-kubernetes-map-type", {"atomic", "granular"});
    if (s.has_xkuberneteslisttype())
        one_of(s.xkuberneteslisttype(), "x-kubernetes-list-type", {"atomic", "set", "map"});
    if (s.xkuberneteslistmapkeys_size() == 0 || is_list(s, "map")) return;
    constexpr auto kWhy = "must be map if x-kubernetes-list-map-keys is non-empty";
    if (s.has_xkuberneteslisttype())
        invalid(path + ".x-kubernetes-list-type", s.xkuberneteslisttype(), kWhy);
    else
        required(path + ".x-kubernetes-list-type", kWhy);
}

void Checker::set_items(const Props& s, const std::string& path) {
    if (!s.items().has_schema()) return;
    const Props& items = s.items().schema();
    if (!leniency_.loose_map_keys && items.nullable() && (is_list(s, "set") || is_list(s, "map")))
        forbidden(path + ".items.nullable",
                  "cannot be nullable when x-kubernetes-list-type is " + s.xkuberneteslisttype());
    if (!is_list(s, "set") || leniency_.non_atomic_sets) return;
    constexpr auto kWhy = "must be atomic as item of a list with x-kubernetes-list-type=set";
    const auto refuse = [&](const char* name, bool has, const std::string& value) {
        add_error(&errors_,
                  FieldError::invalid_raw(path + ".items." + name,
                                          has ? shown(boost::json::string(value)) : "null", kWhy));
    };
    if (items.type() == "array" && items.has_xkuberneteslisttype() &&
        items.xkuberneteslisttype() != "atomic")
        refuse("x-kubernetes-list-type", true, items.xkuberneteslisttype());
    if (items.type() == "object" && items.xkubernetesmaptype() != "atomic")
        refuse("x-kubernetes-map-type", items.has_xkubernetesmaptype(), items.xkubernetesmaptype());
}

// The properties that an element may come without.
std::set<std::string_view> optional_properties(const Props& items) {
    std::set<std::string_view> out;
    for (const auto& [name, property] : items.properties())
        if (!property.has_default_()) out.insert(name);
    for (const auto& name : items.required())
        out.erase(name);
    return out;
}

void Checker::keyed_list(const Props& s, const std::string& path) {
    const std::string keys_path = path + ".x-kubernetes-list-map-keys";
    const auto& keys = s.xkuberneteslistmapkeys();
    if (keys.empty()) required(keys_path, "must not be empty if x-kubernetes-list-type is map");
    if (!s.items().has_schema())
        return required(path + ".items", "must have a schema if x-kubernetes-list-type is map");
    const Props& items = s.items().schema();
    if (items.type() != "object")
        return invalid(path + ".items.type", items.type(),
                       "must be object if parent array's x-kubernetes-list-type is map");
    std::set<std::string> seen;
    const auto optional = optional_properties(items);
    for (const auto& key : keys) {
        if (!has_room(&errors_)) return;
        const auto it = items.properties().find(key);
        const std::string at = property_path(path + ".items", key);
        const auto refuse_keys = [&](const char* why) {
            add_error(&errors_, FieldError::invalid_raw(keys_path, told(keys), why));
        };
        if (!seen.insert(key).second) refuse_keys("must not contain duplicate entries");
        if (it == items.properties().end()) {
            refuse_keys("entries must all be names of item properties");
            continue;
        }
        if (it->second.type() == "array" || it->second.type() == "object")
            invalid(at + ".type", items.type(),
                    "must be a scalar type if parent array's x-kubernetes-list-type is map");
        if (leniency_.loose_map_keys) continue;
        if (optional.contains(key))
            required(
                at + ".default",
                "this property is in x-kubernetes-list-map-keys, so it must have a default or be a "
                "required property");
        if (it->second.nullable())
            forbidden(at + ".nullable",
                      "this property is in x-kubernetes-list-map-keys, so it cannot be nullable");
    }
}

bool is_blank(std::string_view text) {
    return base::trim(text).empty();
}

void Checker::rule_texts(const Props& s, const Node* node, const std::string& path) {
    const auto has_breaks = [](std::string_view text) {
        return text.find_first_of("\r\n") != std::string_view::npos;
    };
    const auto& rules = s.xkubernetesvalidations();
    const auto has_path = [](const auto& rule) { return !rule.fieldpath().empty(); };
    Node::Ptr own;
    if (node == nullptr && std::ranges::any_of(rules, has_path) && unsupported_part(s).empty()) {
        own = compile(s);
        node = own.get();
    }
    for (int i = 0; i < s.xkubernetesvalidations_size(); ++i) {
        const auto& rule = s.xkubernetesvalidations(i);
        const std::string at = fmt::format("{}.x-kubernetes-validations[{}].", path, i);
        const std::string_view message = base::trim(rule.message());
        if (is_blank(rule.rule()))
            required(at + "rule", "rule is not specified");
        else if (!rule.message().empty() && message.empty())
            invalid(at + "message", rule.message(), "must be non-empty if specified");
        else if (has_breaks(message))
            invalid(at + "message", rule.message(), "must not contain line breaks");
        else if (has_breaks(base::trim(rule.rule())) && message.empty())
            required(at + "message", "message must be specified if rule contains line breaks");
        if (!rule.messageexpression().empty() && is_blank(rule.messageexpression()))
            required(at + "messageExpression", "messageExpression must be non-empty if specified");
        const std::vector<std::string> reasons = {"FieldValueDuplicate", "FieldValueForbidden",
                                                  "FieldValueInvalid", "FieldValueRequired"};
        if (rule.has_reason() &&
            std::find(reasons.begin(), reasons.end(), rule.reason()) == reasons.end())
            add_error(&errors_, FieldError::not_supported(at + "reason", rule.reason(), reasons));
        const std::string& field = rule.fieldpath();
        if (field.empty()) continue;
        if (is_blank(field)) invalid(at + "fieldPath", field, "must be non-empty if specified");
        if (has_breaks(field)) invalid(at + "fieldPath", field, "must not contain line breaks");
        if (node != nullptr && !find_field(field, *node))
            invalid(at + "fieldPath", field, "must be a valid path");
    }
}

// With a status subresource, the root's schema holds for an object and for its status alone: what
// says something of the whole would be wrong for one of them.
void check_root_fields(const Props& schema, const std::string& path, FieldErrors* errors) {
    // As upstream calls them, and tells them.
    constexpr std::string_view kAllowed =
        "[Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum "
        "MaxLength MinLength Pattern MaxItems MinItems UniqueItems MultipleOf Required Items "
        "Properties ExternalDocs Example XPreserveUnknownFields XValidations]";
    static const auto kNames = base::split(base::trim(kAllowed, "[]"), ' ');
    const auto name_of = [](std::string name) {  // xKubernetesValidations: XValidations
        constexpr std::string_view kPart = "Kubernetes";
        if (const auto at = name.find(kPart); at == 1) name.erase(at, kPart.size());
        name[0] = static_cast<char>(name[0] - 'a' + 'A');
        return name;
    };
    if (schema.type() != "object" && !schema.type().empty())
        errors->push_back(FieldError::invalid(path + ".type", schema.type(),
                                              "only \"object\" is allowed as the type at the root "
                                              "of the schema if the status subresource "
                                              "is enabled"));
    std::vector<const google::protobuf::FieldDescriptor*> set;
    schema.GetReflection()->ListFields(schema, &set);
    if (std::all_of(set.begin(), set.end(),
                    [&](const auto* field) {
                        return std::ranges::count(kNames, name_of(std::string(field->name()))) > 0;
                    }))
        return;
    errors->push_back(FieldError::invalid_raw(
        path, shown(to_value(schema)),
        fmt::format(
            "only {} fields are allowed at the root of the schema if the status subresource "
            "is enabled",
            kAllowed)));
}

}  // namespace

bool has_non_atomic_set(const Props& schema) {
    return any_schema(schema, [](const Props& s) {
        if (!is_list(s, "set") || !s.items().has_schema()) return false;
        const Props& items = s.items().schema();
        if (items.type() == "array")
            return items.has_xkuberneteslisttype() && items.xkuberneteslisttype() != "atomic";
        return items.type() == "object" && items.xkubernetesmaptype() != "atomic";
    });
}

bool has_loose_map_keys(const Props& schema) {
    return any_schema(schema, [](const Props& s) {
        const Props& items = s.items().schema();
        if (!is_list(s, "set") && !is_list(s, "map")) return false;
        if (items.nullable()) return true;
        const auto optional = optional_properties(items);
        return std::any_of(s.xkuberneteslistmapkeys().begin(), s.xkuberneteslistmapkeys().end(),
                           [&](const std::string& key) {
                               const auto it = items.properties().find(key);
                               return optional.contains(key) ||
                                      (it != items.properties().end() && it->second.nullable());
                           });
    });
}

void check_schema(const Props& schema, bool status, const Leniency& leniency,
                  const std::string& path, FieldErrors* errors) {
    if (!has_room(errors)) return;
    const std::size_t begin = errors->size();
    if (status) check_root_fields(schema, path, errors);
    if (schema.nullable())
        errors->push_back(
            FieldError::forbidden(path + ".nullable", "nullable cannot be true at the root"));
    const std::size_t before = errors->size();
    const std::string unsupported = unsupported_part(schema);
    if (unsupported.empty()) check_structure(schema, path, errors);
    Node::Ptr node;
    if (unsupported.empty() && errors->size() == before) {
        node = compile(schema, true);
        check_default_values(*node, path, errors);
        if (errors->size() != before) node = nullptr;
    }
    Checker checker(leniency, errors);
    Around around;
    around.structural = node != nullptr;
    checker.schema(schema, node.get(), path, around, true);
    const bool right = errors->size() == before && has_room(errors);
    for (auto& e : checker.take_rule_errors())
        errors->push_back(std::move(e));
    // Most of it has been told already, and better.
    if (errors->size() == begin && !unsupported.empty())
        errors->push_back(FieldError::invalid(path, "", unsupported));
    if (node != nullptr && right)
        check_rule_costs(schema, *node, !leniency.costly_rules, path, errors);
}

}  // namespace api::structural
