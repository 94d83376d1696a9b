#include "api/schema/structural/rules.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/field_errors.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "base/ascii.h"
#include "api/schema/structural/field_path.h"

namespace api::structural {

namespace json = boost::json;
using cel::Type;
using cel::TypePtr;

namespace {

TypePtr text_type(const std::string& format) {
    if (format == "byte") return cel::make_type(Type::Kind::kBytes);
    if (format == "duration") return cel::make_type(Type::Kind::kDuration);
    if (format == "date" || format == "date-time") return cel::make_type(Type::Kind::kTimestamp);
    return cel::make_type(Type::Kind::kString);
}

// Unless the schema says more of them itself.
void add_meta_fields(Type* type) {
    const auto is_there = [](const Type& t, const char* name) { return t.fields.contains(name); };
    const auto own = type->fields.find("metadata");
    if (own != type->fields.end() && is_there(*type, "kind") && is_there(*type, "apiVersion") &&
        is_there(*own->second.type, "name") && is_there(*own->second.type, "generateName"))
        return;
    const TypePtr text = cel::make_type(Type::Kind::kString);
    auto metadata = std::make_shared<Type>();
    metadata->kind = Type::Kind::kObject;
    for (const char* name : {"name", "generateName"})
        metadata->fields[name] = {name, text};
    for (const char* name : {"apiVersion", "kind"})
        type->fields[name] = {name, text};
    type->fields["metadata"] = {"metadata", metadata};
}

TypePtr object_type(const Node& node, bool root) {
    if (node.additional != nullptr) {
        const TypePtr& value = node.additional->rule_type;
        return value == nullptr ? nullptr : cel::map_of(cel::make_type(Type::Kind::kString), value);
    }
    auto out = std::make_shared<Type>();
    out->kind = Type::Kind::kObject;
    for (const auto& [name, property] : node.properties)
        if (const std::string escaped = cel::escape_name(name);
            property->rule_type != nullptr && !escaped.empty())
            out->fields[escaped] = {name, property->rule_type};
    if (root || node.embedded) add_meta_fields(out.get());
    return out;
}

TypePtr list_type(const Node& node) {
    if (node.items == nullptr || node.items->rule_type == nullptr) return nullptr;
    auto out = std::make_shared<Type>(*cel::list_of(node.items->rule_type));
    if (node.list_type == Node::ListType::kSet) out->merge = Type::Merge::kSet;
    if (node.list_type == Node::ListType::kMap) out->merge = Type::Merge::kKeyed;
    out->keys = node.list_keys;
    return out;
}

// As upstream shows a rule as a wrong value.
std::string told(
    const ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1::ValidationRule& r) {
    const auto text = [](const std::string& s) { return json::value(json::string(s)); };
    return json_text(
        json::object{{"Rule", text(r.rule())},
                     {"Message", text(r.message())},
                     {"MessageExpression", text(r.messageexpression())},
                     {"Reason", r.has_reason() ? text(r.reason()) : json::value()},
                     {"FieldPath", text(r.fieldpath())},
                     {"OptionalOldSelf",
                      r.has_optionaloldself() ? json::value(r.optionaloldself()) : json::value()}});
}

// Compiles `text`, which must be of `kind`.
std::optional<cel::Program> compile_text(const std::string& text,
                                         const std::vector<cel::Variable>& variables,
                                         Type::Kind kind, const char* mismatch, const char* prefix,
                                         std::string* error) {
    auto program = cel::Program::compile(text, variables);
    if (!program)
        *error = std::string(prefix) + program.error().message;
    else if (program->type()->kind != kind)
        *error = mismatch;
    else
        return std::move(*program);
    return std::nullopt;
}

}  // namespace

namespace {

TypePtr plain_type(const Node& node, bool root) {
    if (node.int_or_string) {
        auto out = std::make_shared<Type>();
        out->name = cel::kIntOrString;
        return out;
    }
    switch (node.type) {
        case Node::Type::kObject:
            return object_type(node, root);
        case Node::Type::kArray:
            return list_type(node);
        case Node::Type::kString:
            return text_type(node.format);
        case Node::Type::kBoolean:
            return cel::make_type(Type::Kind::kBool);
        case Node::Type::kNumber:
            return cel::make_type(Type::Kind::kDouble);
        case Node::Type::kInteger:
            return cel::make_type(Type::Kind::kInt);
        case Node::Type::kAny:
            break;
    }
    return nullptr;
}

}  // namespace

TypePtr rule_type(const Node& node, bool root) {
    const TypePtr plain = plain_type(node, root);
    if (plain == nullptr || node.nullable) return plain;
    auto out = std::make_shared<Type>(*plain);
    out->no_null = true;
    return out;
}

std::vector<Rule> compile_rules(const Props& props, const Node& node) {
    std::vector<Rule> out;
    for (const auto& rule : props.xkubernetesvalidations()) {
        Rule made;
        made.message = base::trim(rule.message());
        made.text = made.message.empty() ? std::string(base::trim(rule.rule())) : made.message;
        if (made.message.empty()) made.message = "failed rule: " + made.text;
        made.reason = rule.reason();
        made.optional_old = rule.optionaloldself();
        if (!rule.fieldpath().empty())
            if (const auto field = find_field(rule.fieldpath(), node)) made.path = field->text;
        if (node.rule_type == nullptr) {
            made.error = "failed to convert to declType for CEL validation rules";
            out.push_back(std::move(made));
            continue;
        }
        const std::vector<cel::Variable> variables = {
            {"self", node.rule_type},
            {"oldSelf", made.optional_old ? cel::optional_of(node.rule_type) : node.rule_type}};
        made.program = compile_text(rule.rule(), variables, Type::Kind::kBool,
                                    "cel expression must evaluate to a bool",
                                    "compilation failed: ", &made.error);
        made.uses_old = made.program && made.program->uses("oldSelf");
        if (made.program && !rule.messageexpression().empty())
            made.message_program =
                compile_text(rule.messageexpression(), variables, Type::Kind::kString,
                             "messageExpression must evaluate to a string",
                             "messageExpression compilation failed: ", &made.message_error);
        out.push_back(std::move(made));
    }
    return out;
}

void check_rules(const Props& schema, const Node& node, const std::string& uncorrelatable,
                 const std::string& path, FieldErrors* errors) {
    for (std::size_t i = 0; i < node.rules.size() && has_room(errors); ++i) {
        const Rule& rule = node.rules[i];
        const auto& source = schema.xkubernetesvalidations(static_cast<int>(i));
        const std::string at = fmt::format("{}.x-kubernetes-validations[{}].", path, i);
        if (!rule.error.empty())
            errors->push_back(FieldError::invalid_raw(at + "rule", told(source), rule.error));
        if (!rule.message_error.empty())
            errors->push_back(FieldError::invalid_raw(at + "messageExpression", told(source),
                                                      rule.message_error));
        const auto check_strictly = [&](const auto& program, const char* field,
                                        const char* prefix) {
            if (program && !program->strict_error().empty())
                errors->push_back(FieldError::invalid_raw(at + field, told(source),
                                                          prefix + program->strict_error()));
        };
        check_strictly(rule.program, "rule", "compilation failed: ");
        check_strictly(rule.message_program, "messageExpression",
                       "messageExpression compilation failed: ");
        if (rule.uses_old && !uncorrelatable.empty())
            errors->push_back(FieldError::invalid(
                at + "rule", source.rule(),
                "oldSelf cannot be used on the uncorrelatable portion of the schema within " +
                    uncorrelatable));
        if (!rule.uses_old && source.has_optionaloldself())
            errors->push_back(FieldError::invalid_raw(
                at + "optionalOldSelf", source.optionaloldself() ? "true" : "false",
                "may not be set if oldSelf is not used in rule"));
    }
}

}  // namespace api::structural
