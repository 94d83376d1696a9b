// What makes a schema structural: apiextensions-apiserver's pkg/apiserver/schema/validation.go and
// complete.go, on the messages.

#include <algorithm>
#include <set>

#include "api/field_errors.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/ungated.h"
#include "api/schema/cel/pattern.h"
#include "api/schema/structural/definition_checks.h"
#include "api/schema/structural/node.h"

namespace api::structural {
namespace {

enum class Level { kRoot, kItem, kField };

class Checker {
  public:
    explicit Checker(FieldErrors* errors) : errors_(*errors) {}

    void schema(const Props& s, Level level, const std::string& path);
    // What nested value validations mention must be in the structure, too.
    void complete_values(const Props& values, const Props* structure, const std::string& at,
                         const std::string& from);

  private:
    void required(std::string path, std::string detail) {
        add_error(&errors_, FieldError::required(std::move(path), std::move(detail)));
    }
    void invalid(std::string path, std::string_view value, std::string detail) {
        add_error(&errors_, FieldError::invalid(std::move(path), value, std::move(detail)));
    }
    void forbidden(std::string path, std::string detail) {
        add_error(&errors_, FieldError::forbidden(std::move(path), std::move(detail)));
    }

    void children(const Props& s, Level level, const std::string& path);
    void extensions(const Props& s, const std::string& path);
    void type(const Props& s, Level level, const std::string& path);
    void type_meta(const Props& s, Level level, const std::string& path);
    void metadata(const Props& s, bool checked, Level level, const std::string& path);
    // Of a schema, or nested in allOf, anyOf, oneOf or not. `integer_or_string`: of what the
    // pattern for x-kubernetes-int-or-string consists may have types.
    void values(const Props& s, bool skip_any_of, bool skip_first_all_of, const std::string& path);
    void nested(const Props& s, bool skip_any_of, const std::string& path);
    void complete(const Props& values, const Props* structure, const std::string& at,
                  const std::string& from);

    FieldErrors& errors_;
};

// anyOf of exactly {type: integer} and {type: string}.
bool is_int_or_string_pattern(const Props& s) {
    if (s.anyof_size() != 2) return false;
    const auto only_type = [](const Props& p, const char* type) {
        Props wanted;
        wanted.set_type(type);
        return p.SerializeAsString() == wanted.SerializeAsString();
    };
    return only_type(s.anyof(0), "integer") && only_type(s.anyof(1), "string");
}

std::string index(const std::string& path, const char* list, int i) {
    return path + "." + list + "[" + std::to_string(i) + "]";
}

void Checker::schema(const Props& s, Level level, const std::string& path) {
    children(s, level, path);
    extensions(s, path);
    const bool any_of = is_int_or_string_pattern(s);
    const bool all_of = s.allof_size() > 0 && is_int_or_string_pattern(s.allof(0));
    values(s, any_of, all_of, path);
    type(s, level, path);
    type_meta(s, level, path);
}

void Checker::children(const Props& s, Level level, const std::string& path) {
    if (s.type() == "array" && !s.items().has_schema())
        required(path + ".items", "must be specified");
    if (s.items().has_schema()) schema(s.items().schema(), Level::kItem, path + ".items");
    for (const auto& [name, child] : s.properties())
        schema(child, Level::kField, property_path(path, name));
    if (!s.has_additionalproperties()) return;
    if (level == Level::kRoot)
        forbidden(path + ".additionalProperties", "must not be used at the root");
    if (s.additionalproperties().has_schema())
        schema(s.additionalproperties().schema(), Level::kField, path + ".additionalProperties");
}

void Checker::extensions(const Props& s, const std::string& path) {
    if (!s.xkubernetesintorstring()) return;
    const auto must_be_false = [&](const char* name) {
        add_error(&errors_,
                  FieldError::invalid_raw(path + "." + name, "true",
                                          "must be false if x-kubernetes-int-or-string is true"));
    };
    if (s.xkubernetespreserveunknownfields()) must_be_false("x-kubernetes-preserve-unknown-fields");
    if (s.xkubernetesembeddedresource()) must_be_false("x-kubernetes-embedded-resource");
}

void Checker::type(const Props& s, Level level, const std::string& path) {
    if (s.xkubernetesembeddedresource() && s.type() != "object") {
        constexpr auto kWhy = "must be object if x-kubernetes-embedded-resource is true";
        if (s.type().empty())
            required(path + ".type", kWhy);
        else
            invalid(path + ".type", s.type(), kWhy);
    } else if (s.type().empty() && !s.xkubernetesintorstring() &&
               !s.xkubernetespreserveunknownfields()) {
        required(path + ".type", level == Level::kRoot ? "must not be empty at the root"
                                 : level == Level::kItem
                                     ? "must not be empty for specified array items"
                                     : "must not be empty for specified object fields");
    }
    if (s.xkubernetesembeddedresource() && s.has_additionalproperties())
        forbidden(path + ".additionalProperties",
                  "must not be used if x-kubernetes-embedded-resource is set");
    if (level == Level::kRoot && !s.type().empty() && s.type() != "object")
        invalid(path + ".type", s.type(), "must be object at the root");
    if (s.xkubernetesembeddedresource() && !s.xkubernetespreserveunknownfields() &&
        s.properties().empty())
        required(path + ".properties",
                 "must not be empty if x-kubernetes-embedded-resource is true without "
                 "x-kubernetes-preserve-unknown-fields");
}

void Checker::type_meta(const Props& s, Level level, const std::string& path) {
    const bool checked = level == Level::kRoot || s.xkubernetesembeddedresource();
    for (const char* name : {"kind", "apiVersion"}) {
        const auto it = s.properties().find(name);
        if (checked && it != s.properties().end() && it->second.type() != "string")
            invalid(property_path(path, name) + ".type", it->second.type(), "must be string");
    }
    const auto it = s.properties().find("metadata");
    if (it != s.properties().end())
        metadata(it->second, checked, level, property_path(path, "metadata"));
}

void Checker::metadata(const Props& s, bool checked, Level level, const std::string& path) {
    if (checked && s.type() != "object") invalid(path + ".type", s.type(), "must be object");
    if (level != Level::kRoot) return;
    Props rest = s;
    const bool name_only =
        std::all_of(s.properties().begin(), s.properties().end(),
                    [](const auto& p) { return p.first == "name" || p.first == "generateName"; });
    if (name_only) rest.clear_properties();
    rest.clear_type();
    rest.clear_default_();
    if (!has_change("CRDMetadataExamples")) {
        rest.clear_example();
        rest.clear_externaldocs();
    }
    if (rest.ByteSizeLong() != 0)
        forbidden(path,
                  "must not specify anything other than name and generateName, but metadata is "
                  "implicitly specified");
}

void Checker::values(const Props& s, bool skip_any_of, bool skip_first_all_of,
                     const std::string& path) {
    if (!skip_any_of)
        for (int i = 0; i < s.anyof_size(); ++i)
            nested(s.anyof(i), false, index(path, "anyOf", i));
    for (int i = 0; i < s.allof_size(); ++i)
        nested(s.allof(i), skip_first_all_of && i == 0, index(path, "allOf", i));
    for (int i = 0; i < s.oneof_size(); ++i)
        nested(s.oneof(i), false, index(path, "oneOf", i));
    if (s.has_not_()) nested(s.not_(), false, path + ".not");
    if (s.pattern().empty()) return;
    if (const auto regex = cel::Pattern::compile(s.pattern()); !regex)
        invalid(path + ".pattern", s.pattern(),
                "must be a valid regular expression, but isn't: " + regex.error().message);
}

void Checker::nested(const Props& s, bool skip_any_of, const std::string& path) {
    values(s, skip_any_of, false, path);
    if (s.items().has_schema()) nested(s.items().schema(), false, path + ".items");
    for (const auto& [name, child] : s.properties())
        nested(child, false, property_path(path, name));

    const auto must = [&](bool wrong, const char* name, const char* what) {
        if (wrong)
            forbidden(path + "." + name, std::string("must be ") + what + " to be structural");
    };
    const bool additional = s.has_additionalproperties() && (s.additionalproperties().allows() ||
                                                             s.additionalproperties().has_schema());
    must(!s.type().empty(), "type", "empty");
    must(additional, "additionalProperties", "undefined");
    must(s.has_default_(), "default", "undefined");
    must(!s.title().empty(), "title", "empty");
    must(!s.description().empty(), "description", "empty");
    must(s.nullable(), "nullable", "false");
    must(s.xkubernetespreserveunknownfields(), "x-kubernetes-preserve-unknown-fields", "false");
    must(s.xkubernetesembeddedresource(), "x-kubernetes-embedded-resource", "false");
    must(s.xkubernetesintorstring(), "x-kubernetes-int-or-string", "false");
    must(s.xkuberneteslistmapkeys_size() > 0, "x-kubernetes-list-map-keys", "empty");
    must(s.has_xkuberneteslisttype(), "x-kubernetes-list-type", "undefined");
    must(s.has_xkubernetesmaptype(), "x-kubernetes-map-type", "undefined");
    must(s.xkubernetesvalidations_size() > 0, "x-kubernetes-validations", "empty");
    if (s.properties().contains("metadata"))
        forbidden(property_path(path, "metadata"), "must not be specified in a nested context");
}

void Checker::complete_values(const Props& values, const Props* structure, const std::string& at,
                              const std::string& from) {
    if (values.has_not_()) complete(values.not_(), structure, at, from + ".not");
    for (int i = 0; i < values.allof_size(); ++i)
        complete(values.allof(i), structure, at, index(from, "allOf", i));
    for (int i = 0; i < values.anyof_size(); ++i)
        complete(values.anyof(i), structure, at, index(from, "anyOf", i));
    for (int i = 0; i < values.oneof_size(); ++i)
        complete(values.oneof(i), structure, at, index(from, "oneOf", i));
}

void Checker::complete(const Props& values, const Props* structure, const std::string& at,
                       const std::string& from) {
    if (structure == nullptr) return required(at, "because it is defined in " + from);
    complete_values(values, structure, at, from);
    if (values.items().has_schema())
        complete(values.items().schema(),
                 structure->items().has_schema() ? &structure->items().schema() : nullptr,
                 at + ".items", from + ".items");
    for (const auto& [name, child] : values.properties()) {
        const auto it = structure->properties().find(name);
        complete(child, it == structure->properties().end() ? nullptr : &it->second,
                 property_path(at, name), property_path(from, name));
    }
}

template <class List>
std::string unsupported_in(const List& schemas) {
    for (const Props& schema : schemas)
        if (auto found = unsupported_part(schema); !found.empty()) return found;
    return {};
}

}  // namespace

std::string property_path(const std::string& path, std::string_view name) {
    constexpr std::size_t kLongest = 2048;
    if (path.size() >= kLongest) return path;
    return path + ".properties[" + std::string(name.substr(0, kLongest - path.size())) + "]";
}

std::string unsupported_part(const Props& s) {
    const std::pair<bool, const char*> parts[] = {
        {!s.id().empty(), "id"},
        {!s.schema().empty(), "schema"},
        {!s.ref().empty(), "$ref"},
        {!s.patternproperties().empty(), "patternProperties"},
        {!s.dependencies().empty(), "dependencies"},
        {s.has_additionalitems(), "additionalItems"},
        {!s.definitions().empty(), "definitions"}};
    for (const auto& [there, name] : parts)
        if (there) return std::string("OpenAPIV3Schema '") + name + "' is not supported";
    if (s.has_xkubernetespreserveunknownfields() && !s.xkubernetespreserveunknownfields())
        return "internal error: 'x-kubernetes-preserve-unknown-fields' must be true or undefined";
    if (s.items().jsonschemas_size() > 0)
        return "OpenAPIV3Schema 'items' must be a schema, but is an array";
    std::string found = unsupported_in(s.allof());
    if (found.empty()) found = unsupported_in(s.anyof());
    if (found.empty()) found = unsupported_in(s.oneof());
    if (found.empty() && s.has_not_()) found = unsupported_part(s.not_());
    if (found.empty() && s.items().has_schema()) found = unsupported_part(s.items().schema());
    for (const auto& [name, property] : s.properties())
        if (found.empty()) found = unsupported_part(property);
    if (found.empty() && s.additionalproperties().has_schema())
        found = unsupported_part(s.additionalproperties().schema());
    return found;
}

void check_structure(const Props& props, const std::string& path, FieldErrors* errors) {
    FieldErrors found;
    Checker checker(&found);
    checker.schema(props, Level::kRoot, path);
    checker.complete_values(props, &props, path, path);
    std::sort(found.begin(), found.end(), [](const FieldError& a, const FieldError& b) {
        return a.to_string() < b.to_string();
    });
    errors->insert(errors->end(), found.begin(), found.end());
}

}  // namespace api::structural
