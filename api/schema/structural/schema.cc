#include "api/schema/structural/schema.h"

#include <algorithm>
#include <boost/json.hpp>

#include "api/proto/apiextensions_v1.pb.h"
#include "api/schema/cel/deadline.h"
#include "api/schema/structural/checks.h"
#include "api/schema/structural/node.h"
#include "api/schema/structural/rules.h"

namespace api::structural {

namespace json = boost::json;

Schema::Schema() = default;
Schema::~Schema() = default;

std::shared_ptr<const Schema> Schema::make(const Props* props, FieldErrors* errors,
                                           std::string_view path) {
    std::shared_ptr<Schema> out(new Schema);
    if (props == nullptr) {
        out->root_ = std::make_unique<Node>();
        return out;
    }
    // The schema is stored, and outlives the request that first needs it.
    cel::Deadline none(cel::Deadline::kNone);
    const cel::Deadline::Scope scope(none);
    FieldErrors found;
    check_structure(*props, std::string(path), &found);
    if (errors != nullptr) errors->insert(errors->end(), found.begin(), found.end());
    if (!found.empty()) return nullptr;
    out->is_given_ = true;
    out->root_ = compile(*props, true);
    return out;
}

namespace {

// Rules are written for objects that are otherwise right.
void run_rules_on_valid(const json::object& object, const json::object* old, const Node& node,
                        FieldErrors* errors) {
    if (!node.any_rules) return;
    const bool blocked = std::any_of(errors->begin(), errors->end(), [](const FieldError& e) {
        using Type = FieldError::Type;
        return e.type == Type::kNotSupported || e.type == Type::kRequired ||
               e.type == Type::kTooLong || e.type == Type::kTooMany || e.type == Type::kTypeInvalid;
    });
    if (!blocked) return run_rules(object, old, node, errors);
    errors->push_back(FieldError::invalid_raw("<nil>", "null",
                                              "some validation rules were not checked because the "
                                              "object was invalid; correct the existing "
                                              "errors to complete validation"));
}

}  // namespace

void Schema::validate(const json::object& object, const json::object* old,
                      FieldErrors* errors) const {
    check_values(object, old, *root_, errors);
    check_embedded(object, *root_, errors);
    // Duplicates that were there before do not hold up what has nothing to do with them.
    FieldErrors before;
    if (old != nullptr) check_lists(*old, *root_, &before);
    if (before.empty()) check_lists(object, *root_, errors);
    run_rules_on_valid(object, old, *root_, errors);
}

bool Schema::has_rules_on_spec() const {
    const Node* spec = root_->field("spec");
    return !root_->rules.empty() || (spec != nullptr && spec->any_rules);
}

void Schema::validate_status(const json::object& object, const json::object& old,
                             FieldErrors* errors) const {
    const json::value* status = object.if_contains("status");
    const Node* node = root_->field("status");
    if (status != nullptr && node != nullptr)
        check_values(*status, old.if_contains("status"), *node, "status", errors);
    FieldErrors before;
    check_lists(old, *root_, &before);
    if (before.empty()) check_lists(object, *root_, errors);
    run_rules_on_valid(object, &old, *root_, errors);
}

}  // namespace api::structural
