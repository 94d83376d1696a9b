// Embedded resources (x-kubernetes-embedded-resource): whole objects within an object.
// apiextensions-apiserver's pkg/apiserver/schema/objectmeta.

#include <algorithm>
#include <boost/json.hpp>
#include <optional>

#include "api/codec/duplicates.h"
#include "api/codec/json.h"
#include "api/field_errors.h"
#include "api/names.h"
#include "api/proto/meta_v1.pb.h"
#include "base/ascii.h"
#include "api/schema/structural/checks.h"
#include "api/schema/structural/node.h"
#include "api/schema/structural/path.h"

namespace api::structural {

namespace json = boost::json;

namespace {

// What keeps it from being read as a resource at all.
std::optional<FieldError> type_fault(const json::object& object, const Path& at) {
    for (const char* name : {"apiVersion", "kind"})
        if (const auto* v = object.if_contains(name); v != nullptr && !v->is_string())
            return FieldError::invalid_raw(at.field(name).text(), shown(*v), "must be a string");
    const json::value* metadata = object.if_contains("metadata");
    if (metadata == nullptr) return std::nullopt;
    meta::ObjectMeta m;
    const auto read = from_value(*metadata, &m);
    if (read) return std::nullopt;
    return FieldError::invalid_raw(at.field("metadata").text(), shown(*metadata),
                                   read.error().message);
}

// The text of a field that must be there; "" also where it is not.
std::string_view required_text(const json::object& object, const char* name, const Path& at,
                               FieldErrors* errors) {
    const json::value* v = object.if_contains(name);
    if (v == nullptr)
        add_error(errors, FieldError::required(at.field(name).text(), ""));
    else if (v->get_string().empty())
        add_error(errors, FieldError::invalid(at.field(name).text(), "", "must not be empty"));
    if (v == nullptr) return {};
    return {v->get_string().data(), v->get_string().size()};
}

void check_metadata(const json::value& value, const std::string& path, FieldErrors* errors) {
    meta::ObjectMeta m;
    if (!from_value(value, &m)) return;  // told by type_fault()
    const auto check = [&](const char* field, std::string_view text, const std::string& wrong) {
        if (!wrong.empty()) add_error(errors, FieldError::invalid(path + field, text, wrong));
    };
    if (!m.name().empty()) check(".name", m.name(), bad_path_segment(m.name()));
    if (!m.generatename().empty())
        check(".generateName", m.generatename(), bad_path_segment(m.generatename()));
    if (!m.namespace_().empty())
        check(".namespace", m.namespace_(), bad_dns1123_label(m.namespace_()));
    for (const auto& [key, text] : m.labels()) {
        check(".labels", key, bad_qualified_name(key));
        check(".labels", text, bad_label_value(text));
    }
    for (const auto& [key, text] : m.annotations())
        check(".annotations", key, bad_qualified_name(base::to_lower(key)));
}

void check_resource(const json::object& object, const Path& at, FieldErrors* errors) {
    if (auto fault = type_fault(object, at)) {
        add_error(errors, std::move(*fault));
        return;
    }
    const std::string_view version = required_text(object, "apiVersion", at, errors);
    if (std::count(version.begin(), version.end(), '/') > 1)
        add_error(errors,
                  FieldError::invalid(at.field("apiVersion").text(), version,
                                      "unexpected GroupVersion string: " + std::string(version)));
    const std::string_view kind = required_text(object, "kind", at, errors);
    if (const auto wrong = bad_dns1035_label(base::to_lower(kind)); !kind.empty() && !wrong.empty())
        add_error(errors,
                  FieldError::invalid(at.field("kind").text(), kind,
                                      "may have mixed case, but should otherwise match: " + wrong));
    if (const json::value* m = object.if_contains("metadata"))
        check_metadata(*m, at.field("metadata").text(), errors);
}

// Calls `visit(object, path)` for each embedded resource below, outermost first.
template <class Object, class Visit>
void visit_fields(Object& object, const Node& node, const Path& at, const Visit& visit);

template <class Value, class Visit>
void visit_value(Value& value, const Node* node, const Path& at, const Visit& visit) {
    if (node == nullptr) return;
    if (auto* object = value.if_object()) {
        if (node->embedded) visit(*object, at);
        visit_fields(*object, *node, at, visit);
    } else if (auto* array = value.if_array()) {
        for (std::size_t i = 0; i < array->size(); ++i)
            visit_value((*array)[i], node->items.get(), at.index(i), visit);
    }
}

template <class Object, class Visit>
void visit_fields(Object& object, const Node& node, const Path& at, const Visit& visit) {
    for (auto& field : object) {
        const std::string_view name(field.key().data(), field.key().size());
        const bool known = node.properties.contains(name);
        visit_value(field.value(), node.field(name), known ? at.field(name) : at.key(name), visit);
    }
}

}  // namespace

void check_resource(const json::object& object, FieldErrors* errors) {
    check_resource(object, Path(), errors);
}

void check_embedded(const json::object& object, const Node& node, FieldErrors* errors) {
    visit_fields(object, node, Path(), [&](const json::object& resource, const Path& at) {
        check_resource(resource, at, errors);
    });
}

void check_embedded(const json::value& value, const Node& node, const std::string& path,
                    FieldErrors* errors) {
    FieldErrors found;
    visit_value(value, &node, Path(), [&](const json::object& resource, const Path& at) {
        check_resource(resource, at, &found);
    });
    for (auto& e : found) {
        e.path = path + "." + e.path;
        add_error(errors, std::move(e));
    }
}

void read_embedded(json::value* value, const Node& node) {
    visit_value(*value, &node, Path(), [](json::object& resource, const Path& /*at*/) {
        auto* metadata = resource.if_contains("metadata");
        meta::ObjectMeta m;
        if (metadata != nullptr && from_value(*metadata, &m)) *metadata = to_value(m);
    });
}

base::Status Schema::read_embedded(json::object* object, std::vector<std::string>* dropped) const {
    base::Status result;
    visit_fields(*object, *root_, Path(), [&](json::object& resource, const Path& at) {
        if (!result) return;
        if (const auto fault = type_fault(resource, at)) {
            result = bad_request(fault->to_string());
            return;
        }
        auto* value = resource.if_contains("metadata");
        if (value == nullptr) return;
        const std::string path = at.field("metadata").text();
        meta::ObjectMeta m;
        JsonProblems problems;
        if (!from_value(*value, &m, nullptr, &problems)) return;  // told by type_fault()
        *value = to_value(m);
        if (dropped == nullptr) return;
        constexpr std::string_view kUnknown = "unknown field \"";
        for (const auto& problem : problems)
            if (problem.starts_with(kUnknown) && dropped->size() < kMaxProblems)
                dropped->push_back(std::string(kUnknown) + path + "." +
                                   problem.substr(kUnknown.size()));
    });
    return result;
}

}  // namespace api::structural
