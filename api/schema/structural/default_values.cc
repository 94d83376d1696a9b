// Defaults must be valid themselves: apiextensions-apiserver's
// pkg/apiserver/schema/defaulting/validation.go.

#include <boost/json.hpp>

#include "api/field_errors.h"
#include "api/schema/structural/checks.h"
#include "api/schema/structural/definition_checks.h"
#include "api/schema/structural/rules.h"

namespace api::structural {

namespace json = boost::json;

namespace {

// How one gets from the innermost object with a type of its own to a schema. Of steps, each refers
// to the one before.
struct Step {
    const Step* before = nullptr;
    std::string_view name;  // "" for the elements of a list
};

// The least object that has `value` at the end of the steps.
json::value surround(json::value value, const Step* step) {
    for (; step != nullptr; step = step->before) {
        if (step->name.empty())
            value = json::array{std::move(value)};
        else
            value = json::object{
                {json::string_view(step->name.data(), step->name.size()), std::move(value)}};
    }
    return value;
}

class Checker {
  public:
    explicit Checker(FieldErrors* errors) : errors_(*errors) {}

    // `in_meta`: within the metadata or the type of `resource`, to which `step` leads.
    void check(const Node& node, const std::string& path, const Node* resource, const Step* step,
               bool in_meta) {
        if (!has_room(&errors_)) return;
        if (node.embedded) {
            resource = &node;
            step = nullptr;
            in_meta = false;
        }
        if (node.default_value && in_meta)
            check_meta(node, path + ".default", step);
        else if (node.default_value)
            check_value(node, path + ".default");
        if (node.items != nullptr) {
            const Step next{step, ""};
            check(*node.items, path + ".items", resource, &next, in_meta);
        }
        for (const auto& [name, property] : node.properties) {
            const Step next{step, name};
            const bool meta =
                &node == resource && (name == "metadata" || name == "apiVersion" || name == "kind");
            check(*property, property_path(path, name), resource, &next, in_meta || meta);
        }
    }

  private:
    // Each kind of fault hides those that follow.
    void check_value(const Node& node, const std::string& path) {
        const json::value& value = *node.default_value;
        if (!is_pruned(value, node))
            errors_.push_back(
                FieldError::invalid_raw(path, shown(value), "must not have unknown fields"));
        const std::size_t before = errors_.size();
        check_embedded(value, node, path, &errors_);
        if (errors_.size() == before) check_values(value, nullptr, node, path, &errors_);
        if (errors_.size() == before) run_rules(value, node, path, &errors_);
    }

    void check_meta(const Node& node, const std::string& path, const Step* step) {
        json::value object = surround(*node.default_value, step);
        auto& fields = object.as_object();
        fields.emplace("kind", "Validation");
        fields.emplace("apiVersion", "validation/v1");
        FieldErrors found;
        check_resource(fields, &found);
        if (!found.empty()) {
            errors_.push_back(
                FieldError::invalid_raw(path, shown(*node.default_value),
                                        "must result in valid metadata: " + found[0].to_string()));
            return;
        }
        check_values(*node.default_value, nullptr, node, path, &errors_);
    }

    FieldErrors& errors_;
};

}  // namespace

void check_default_values(const Node& node, const std::string& path, FieldErrors* errors) {
    Checker(errors).check(node, path, &node, nullptr, false);
}

}  // namespace api::structural
