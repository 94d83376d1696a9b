// Running the rules: apiextensions-apiserver's pkg/apiserver/schema/cel/validation.go.

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/codec/json_equal.h"
#include "api/field_errors.h"
#include "api/schema/cel/deadline.h"
#include "api/schema/cel/message.h"
#include "api/schema/structural/checks.h"
#include "api/schema/structural/path.h"
#include "api/schema/structural/rules.h"

namespace api::structural {

namespace json = boost::json;
using cel::Value;

namespace {

// What an expression, and all of an object's, may cost: upstream's limits.
constexpr std::int64_t kCallLimit = 1'000'000;
constexpr std::int64_t kBudget = 10'000'000;

// A place in the object and what was there before, as far as that can be told.
struct Place {
    const json::value* value = nullptr;  // null: the object itself
    const json::object* object = nullptr;
    const json::value* old_value = nullptr;
    const json::object* old_object = nullptr;
    const Node* node = nullptr;
    bool anew = false;  // it must be right whatever it was

    bool has_old() const { return old_value != nullptr || old_object != nullptr; }
    bool is_same() const {
        if (!has_old() || anew) return false;
        return value == nullptr ? is_unchanged(*object, *old_object, node)
                                : is_unchanged(*value, *old_value, node);
    }
    Value now() const {
        return value == nullptr ? Value::from_json(*object, node->rule_type)
                                : Value::from_json(*value, node->rule_type);
    }
    Value before() const {
        return old_value == nullptr ? Value::from_json(*old_object, node->rule_type)
                                    : Value::from_json(*old_value, node->rule_type);
    }
};

// Whether it is an update that changes no other top-level fields.
bool changes_only(const Place& root, std::initializer_list<std::string_view> fields) {
    const auto includes = [&](const json::object& all, const json::object& some) {
        return std::ranges::all_of(some, [&](const auto& field) {
            const json::value* other = all.if_contains(field.key());
            return std::ranges::count(fields, std::string_view(field.key())) > 0 ||
                   (other != nullptr && json_equal(*other, field.value()));
        });
    };
    return root.old_object != nullptr && includes(*root.old_object, *root.object) &&
           includes(*root.object, *root.old_object);
}

class Runner {
  public:
    Runner(std::string prefix, FieldErrors* errors)
        : prefix_(std::move(prefix)), errors_(*errors) {}

    // `parent` is the nearest place around that had an old value.
    void run(const Place& place, const Place& parent, const Path& at) {
        if (!place.node->any_rules || stopped_) return;
        if (at.is_root()) root_ = place;
        if (place.value != nullptr && place.value->is_null()) return;
        for (const auto& rule : place.node->rules)
            if (!stopped_) run_rule(rule, place, parent, at);
        const Place& around = place.has_old() ? place : parent;
        const auto* object = place.value == nullptr ? place.object : place.value->if_object();
        if (object != nullptr) return fields(*object, place, around, at);
        if (const auto* list = place.value->if_array()) items(*list, place, around, at);
    }

  private:
    void fields(const json::object& object, const Place& place, const Place& around,
                const Path& at) {
        const auto* old =
            place.old_value == nullptr ? place.old_object : place.old_value->if_object();
        for (const auto& field : object) {
            const std::string_view name(field.key().data(), field.key().size());
            const Node* node = place.node->field(name);
            if (node == nullptr) continue;
            Place child{&field.value(), nullptr, nullptr, nullptr, node};
            if (old != nullptr) child.old_value = old->if_contains(field.key());
            child.anew = at.is_root() && (name == "apiVersion" || name == "kind");
            if (at.is_root()) is_beside_status_ = name != "status";
            const bool known = place.node->properties.contains(name);
            run(child, around, known ? at.field(name) : at.key(name));
        }
    }

    void items(const json::array& list, const Place& place, const Place& around, const Path& at) {
        const Node* node = place.node->items.get();
        if (node == nullptr || !node->any_rules) return;
        const KeyIndex old(place.old_value, *place.node);
        for (std::size_t i = 0; i < list.size(); ++i)
            run({&list[i], nullptr, old.find(list[i]), nullptr, node}, around, at.index(i));
    }

    std::string path(const Path& at) const {
        const std::string text = at.text();
        if (prefix_.empty()) return text.empty() ? "<nil>" : text;
        return text.empty() ? prefix_ : prefix_ + "." + text;
    }
    void fault(const Place& place, const Path& at, std::string what) {
        add_error(&errors_,
                  FieldError::invalid(path(at), type_names(*place.node), std::move(what)));
    }

    void run_rule(const Rule& rule, const Place& place, const Place& parent, const Path& at) {
        if (checks_only_status_ && is_beside_status_) return;
        if (!rule.program) return fault(place, at, "rule compile error: " + rule.error);
        if (rule.uses_old && !place.has_old() && !rule.optional_old) return;
        Value variables[2] = {place.now(), {}};
        if (rule.optional_old)
            variables[1] = place.has_old() ? Value::some(place.before()) : Value::none();
        else if (rule.uses_old)
            variables[1] = place.before();
        const auto outcome = rule.program->run(variables, kCallLimit);
        budget_ -= outcome.cost;
        if (outcome.is_interrupted) return interrupted(rule, place, at, outcome.value);
        if (budget_ < 0) {
            stopped_ = true;
            return fault(
                place, at,
                "validation failed due to running out of cost budget, no further validation "
                "rules will be run");
        }
        if (outcome.value.is_true()) return;
        if (outcome.value.is_error()) return broken(rule, place, at, outcome);
        // What an update leaves as it is may break a rule that is younger.
        const bool same = place.has_old() ? place.is_same() : parent.is_same();
        if (!rule.uses_old && same) return;
        refuse(rule, place, at, message_of(rule, variables));
    }

    // Limits that upstream lacks must not freeze an object that was accepted.
    void interrupted(const Rule& rule, const Place& place, const Path& at, const Value& error) {
        stopped_ = changes_only(root_, {"metadata"});
        if (stopped_ || (!deadline_.has_passed() && place.is_same())) return;
        if (is_beside_status_ && changes_only(root_, {"metadata", "status"})) {
            checks_only_status_ = true;
            return deadline_.renew();
        }
        stopped_ = true;
        fault(place, at,
              fmt::format("'{}': no further validation rules will be run after rule: {}",
                          error.error_message(), rule.text));
    }

    void broken(const Rule& rule, const Place& place, const Path& at,
                const cel::Program::Outcome& outcome) {
        const std::string& why = outcome.value.error_message();
        if (outcome.cancelled) {
            stopped_ = true;
            fault(place, at,
                  fmt::format("'{}': no further validation rules will be run due to call cost "
                              "exceeds limit for rule: {}",
                              why, rule.text));
        } else if (why.starts_with("no such overload")) {
            fault(place, at,
                  fmt::format("'{}': call arguments did not match a supported operator, "
                              "function or macro signature for rule: {}",
                              why, rule.text));
        } else {
            fault(place, at, fmt::format("{} evaluating rule: {}", why, rule.text));
        }
    }

    std::string message_of(const Rule& rule, std::span<const Value> variables) {
        if (!rule.message_program) return rule.message;
        const auto outcome = rule.message_program->run(variables, kCallLimit);
        budget_ -= outcome.cost;
        return std::string(cel::usable_message(outcome.value).value_or(rule.message));
    }

    void refuse(const Rule& rule, const Place& place, const Path& at, std::string message) {
        std::string where = path(at);
        if (!rule.path.empty()) where = where == "<nil>" ? rule.path : where + "." + rule.path;
        const auto kind = place.node->type;
        const bool compound = kind == Node::Type::kObject || kind == Node::Type::kArray;
        const std::string value = compound ? "" : shown(*place.value);
        if (rule.reason == "FieldValueForbidden")
            add_error(&errors_, FieldError::forbidden(where, std::move(message)));
        else if (rule.reason == "FieldValueRequired")
            add_error(&errors_, FieldError::required(where, std::move(message)));
        else if (rule.reason == "FieldValueDuplicate")
            add_error(&errors_, {FieldError::Type::kDuplicate, where, value, ""});
        else
            add_error(&errors_, FieldError::invalid_raw(where, value, std::move(message)));
    }

    std::string prefix_;
    FieldErrors& errors_;
    std::int64_t budget_ = kBudget;
    cel::Deadline own_deadline_;
    cel::Deadline& deadline_ = cel::Deadline::current_or(own_deadline_);
    const cel::Deadline::Scope scope_{deadline_};
    Place root_;
    bool is_beside_status_ = false;  // in another top-level field
    bool checks_only_status_ = false;
    bool stopped_ = false;
};

}  // namespace

void run_rules(const json::object& object, const json::object* old, const Node& node,
               FieldErrors* errors) {
    Runner("", errors).run({nullptr, &object, nullptr, old, &node}, {}, Path());
}

void run_rules(const json::value& value, const Node& node, const std::string& path,
               FieldErrors* errors) {
    Runner(path, errors).run({&value, nullptr, nullptr, nullptr, &node}, {}, Path());
}

}  // namespace api::structural
