#include "api/schema/cel/checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/ungated.h"
#include "api/schema/cel/convert.h"
#include "api/schema/cel/evaluator.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/parser.h"
#include "api/schema/cel/unify.h"

namespace api::cel {
namespace {

using Kind = Type::Kind;
using ExprKind = Expr::Kind;

// Types that expressions may name, as in type(x) == int.
TypePtr named_type(std::string_view name) {
    constexpr std::string_view kNames[] = {"bool",
                                           "int",
                                           "uint",
                                           "double",
                                           "string",
                                           "bytes",
                                           "list",
                                           "map",
                                           "type",
                                           "net.IP",
                                           "net.CIDR",
                                           "kubernetes.Quantity",
                                           "kubernetes.URL",
                                           "kubernetes.Semver",
                                           "kubernetes.NamedFormat"};
    if (name == "optional_type") return make_type(Kind::kOptional);
    if (name == "null_type") return make_type(Kind::kNull);
    if (name == "google.protobuf.Timestamp") return make_type(Kind::kTimestamp);
    if (name == "google.protobuf.Duration") return make_type(Kind::kDuration);
    const bool known = std::find(std::begin(kNames), std::end(kNames), name) != std::end(kNames);
    return known ? parse_type(name) : nullptr;
}

// Types share their parts, so each `{a: a}` can double one. Comparing or printing it visits all.
constexpr std::size_t kMaxTypeNodes = 64;

std::size_t count_nodes(const Type& type) {
    std::size_t out = 1;
    for (const TypePtr& param : type.params)
        out += count_nodes(*param);
    return out;
}

// Computes a list, a map or a conversion of constants once, so that it costs nothing at run time.
void fold(Expr& e) {
    constexpr std::int64_t kMaxCost = 100'000;
    constexpr std::string_view kConversions[] = {"bool",   "string",   "int",      "uint",
                                                 "double", "duration", "timestamp"};
    const bool converts = e.kind == ExprKind::kCall && std::ranges::count(kConversions, e.name) > 0;
    if (!converts && e.kind != ExprKind::kList && e.kind != ExprKind::kMap) return;
    for (const auto& arg : e.args)
        if (arg->kind != ExprKind::kLiteral && !arg->is_folded) return;
    Deadline none(Deadline::kNone);
    e.literal = Evaluator({}, kMaxCost, Deadline::current_or(none)).run(e);
    e.is_folded = !e.literal.is_error();
}

// Turns `x in ['a', 'b']` into a lookup in a map.
void fold_membership(Expr& e) {
    if (e.kind != ExprKind::kCall || e.name != "@in" || !e.args[1]->is_folded) return;
    if (e.args[1]->kind != ExprKind::kList) return;
    std::vector<std::pair<Value, Value>> entries;
    for (const auto& element : e.args[1]->args) {
        if (element->literal.as<Value::Text>() == nullptr) return;
        entries.emplace_back(element->literal, true);
    }
    e.args[1]->literal = Value::map(std::move(entries));
    e.overloads.clear();
    for (const Overload& overload : *find_function(e.name))
        e.overloads.push_back(&overload);
}

bool is_lists_extension(const Expr& e) {
    constexpr std::string_view kNames[] = {"sort",     "sortBy",  "slice",      "flatten",
                                           "distinct", "reverse", "lists.range"};
    return (e.kind == ExprKind::kCall || e.kind == ExprKind::kLoop) &&
           std::ranges::count(kNames, e.name) > 0;
}

class Checker {
  public:
    Checker(const std::vector<Variable>& variables, std::vector<std::string>* used, Issues* issues)
        : scope_(variables), globals_(variables.size()), used_(*used), issues_(*issues) {}

    const TypePtr& check(Expr& e) {
        e.type = type_of(e);
        if (count_nodes(*e.type) > kMaxTypeNodes) e.type = undeduced();
        if (is_lists_extension(e) && !has_change("CELListsExtension"))
            fail_if_strict(e.position,
                           fmt::format("undeclared reference to '{}' (in container '')", e.name));
        if (issues_.empty()) {
            fold(e);
            if (e.kind == ExprKind::kCall && e.literal.is_error())
                fail_if_strict(e.position, e.literal.error_message());
            fold_membership(e);
        }
        return e.type;
    }
    const Issues& strict_issues() const { return strict_issues_; }

  private:
    TypePtr fail(std::size_t position, std::string message) {
        issues_.push_back({position, std::move(message)});
        return make_type(Kind::kDyn);
    }

    void fail_if_strict(std::size_t position, std::string message) {
        if (strict_issues_.empty()) strict_issues_.push_back({position, std::move(message)});
    }

    TypePtr type_of(Expr& e) {
        switch (e.kind) {
            case ExprKind::kLiteral:
                return e.literal.type();
            case ExprKind::kIdent:
                return ident(e);
            case ExprKind::kSelect:
                return select(e);
            case ExprKind::kHas:
                field(*e.args[0], e.name, e.position);
                return make_type(Kind::kBool);
            case ExprKind::kCall:
                return call(e);
            case ExprKind::kList:
                return list(e);
            case ExprKind::kMap:
                return map(e);
            case ExprKind::kLoop:
                return loop(e);
        }
        return make_type(Kind::kDyn);
    }

    // The innermost variable of that name; npos when there is none.
    std::size_t find(const std::string& name) const {
        for (std::size_t i = scope_.size(); i > 0; --i)
            if (scope_[i - 1].name == name) return i - 1;
        return std::string::npos;
    }

    TypePtr ident(Expr& e) {
        const std::size_t slot = find(e.name);
        if (slot == std::string::npos) {
            if (const TypePtr type = named_type(e.name)) return type_value(e, type);
            return undeclared(e.position, e.name);
        }
        if (slot < globals_ && std::find(used_.begin(), used_.end(), e.name) == used_.end())
            used_.push_back(e.name);
        e.slots = {slot};
        return scope_[slot].type;
    }
    static TypePtr type_value(Expr& e, const TypePtr& type) {
        e.kind = ExprKind::kLiteral;
        e.literal = Value(type);
        return make_type(Kind::kType);
    }
    TypePtr undeclared(std::size_t position, const std::string& name) {
        return fail(position, fmt::format("undeclared reference to '{}' (in container '')", name));
    }

    TypePtr select(Expr& e) {
        const std::string name = dotted_name(e);
        // A variable may have dots in its name.
        if (!name.empty() && find(name) != std::string::npos) {
            e.kind = ExprKind::kIdent;
            e.name = name;
            e.args.clear();
            return ident(e);
        }
        if (!name.empty() && find(name.substr(0, name.find('.'))) == std::string::npos)
            if (const TypePtr type = named_type(name)) return type_value(e, type);
        TypePtr out = field(*e.args[0], e.name, e.position);
        return e.optional && out->kind != Kind::kOptional ? optional_of(out) : out;
    }

    // The type of `target`.name; optional where the target is.
    TypePtr field(Expr& target, const std::string& name, std::size_t position) {
        const TypePtr type = check(target);
        if (type->kind != Kind::kOptional) return field_of(*type, name, position);
        const TypePtr inner = type->params.empty() ? make_type(Kind::kDyn) : type->params[0];
        return optional_of(field_of(*inner, name, position));
    }
    TypePtr field_of(const Type& type, const std::string& name, std::size_t position) {
        // What is known of an object that was made is its name.
        if (is_undeduced(type) || is_made(type)) return undeduced();
        if (type.kind == Kind::kDyn) return make_type(Kind::kDyn);
        if (type.kind == Kind::kMap)
            return type.params.empty() ? make_type(Kind::kDyn) : type.params[1];
        if (type.kind != Kind::kObject)
            return fail(position,
                        fmt::format("type '{}' does not support field selection", type.text()));
        const auto* found = type.field(name);
        return found == nullptr ? fail(position, fmt::format("undefined field '{}'", name))
                                : found->type;
    }

    static bool is_made(const Type& type) {
        return type.kind == Kind::kOpaque &&
               (type.name.starts_with("Object") || type.name == "JSONPatch");
    }

    static std::string signature(const std::vector<TypePtr>& args, bool member) {
        std::string out;
        for (std::size_t i = member ? 1 : 0; i < args.size(); ++i)
            out += (out.empty() ? "" : ", ") + args[i]->text();
        return (member ? args[0]->text() + "." : "") + "(" + out + ")";
    }
    TypePtr no_overload(const Expr& e, const std::string& name, const std::vector<TypePtr>& args) {
        return fail(e.position, fmt::format("found no matching overload for '{}' applied to '{}'",
                                            name, signature(args, e.member)));
    }

    TypePtr call(Expr& e) {
        // ip.isCanonical(x) is a function of that name, unless there is a variable `ip`.
        if (e.member) {
            const std::string name = dotted_name(*e.args[0]);
            if (!name.empty() && find(name.substr(0, name.find('.'))) == std::string::npos &&
                find_function(name + "." + e.name) != nullptr) {
                e.name = name + "." + e.name;
                e.member = false;
                e.args.erase(e.args.begin());
            }
        }
        std::vector<TypePtr> args;
        // What is put into a text may be of many types.
        const bool mixed = std::exchange(mixed_, mixed_ || (e.member && e.name == "format"));
        for (auto& arg : e.args)
            args.push_back(check(*arg));
        mixed_ = mixed;
        if (const TypePtr special = special_call(e, args)) return special;
        const auto* overloads = find_function(e.name);
        if (overloads == nullptr) return undeclared(e.position, e.name);
        check_literals(e);
        if (e.name == "jsonpatch.escapeKey" && find("JSONPatch") == std::string::npos)
            fail_if_strict(e.position, "undeclared reference to 'jsonpatch' (in container '')");
        if ((e.name == "sort" || e.name == "isSorted") && args.size() == 1 &&
            args[0]->params.size() == 1 && is_composite(args[0]->params[0]->kind))
            fail_if_strict(e.position,
                           fmt::format("found no matching overload for '{}' applied to '{}'",
                                       e.name, signature(args, e.member)));
        if (e.name == "format" && e.args.size() == 2) check_format(*e.args[0], *e.args[1]);
        return resolve(e, args, *overloads);
    }

    TypePtr resolve(Expr& e, const std::vector<TypePtr>& args,
                    const std::vector<Overload>& overloads) {
        TypePtr out;
        for (const auto& overload : overloads) {
            Bindings bindings;
            if (overload.member != e.member || overload.params.size() != args.size()) continue;
            bool all = true;
            for (std::size_t i = 0; all && i < args.size(); ++i)
                all = fits(overload.params[i], args[i], &bindings);
            if (!all) continue;
            const TypePtr result = substitute(overload.result, bindings);
            const TypePtr both = out == nullptr ? result : common_type(out, result);
            out = both == nullptr ? undeduced() : both;
            e.overloads.push_back(&overload);
        }
        return out == nullptr ? no_overload(e, e.name, args) : out;
    }

    static bool is_composite(Kind kind) {
        return kind == Kind::kList || kind == Kind::kMap || kind == Kind::kObject;
    }
    static bool may_be(const TypePtr& type, Kind kind) {
        return type->kind == kind || type->kind == Kind::kDyn;
    }

    // What the evaluator does itself; null for all else.
    TypePtr special_call(Expr& e, const std::vector<TypePtr>& args) {
        const TypePtr kBool = make_type(Kind::kBool);
        if (e.name == "_&&_" || e.name == "_||_") {
            for (std::size_t i = 0; i < args.size(); ++i)
                if (!may_be(args[i], Kind::kBool))
                    return no_overload(
                        e, e.name,
                        i == 0 ? std::vector{args[0], args[1]} : std::vector{kBool, args[i]});
            return kBool;
        }
        if (e.name == "_==_" || e.name == "_!=_")
            return are_comparable(args[0], args[1]) ? kBool : no_overload(e, e.name, args);
        if (e.name == "_?_:_") {
            const TypePtr out = common_type(args[1], args[2]);
            return out == nullptr || !may_be(args[0], Kind::kBool) ? no_overload(e, e.name, args)
                                                                   : out;
        }
        if (e.name == "_[?_]" || (e.name == "_[_]" && args[0]->kind == Kind::kOptional))
            return optional_index(e, args);
        if (e.member && args.size() == 2 && may_be(args[0], Kind::kOptional)) {
            const TypePtr inner = args[0]->params.empty() ? undeduced() : args[0]->params[0];
            const TypePtr other = e.name == "or" ? args[0] : e.name == "orValue" ? inner : nullptr;
            if (other == nullptr) return nullptr;
            const TypePtr out = common_type(other, args[1]);
            return out == nullptr ? no_overload(e, e.name, args) : out;
        }
        return nullptr;
    }

    static bool are_comparable(const TypePtr& a, const TypePtr& b) {
        Bindings bindings;
        return fits(a, b, &bindings) || fits(b, a, &bindings);
    }

    TypePtr optional_index(Expr& e, const std::vector<TypePtr>& args) {
        std::vector<TypePtr> inner = args;
        if (args[0]->kind == Kind::kOptional)
            inner[0] = args[0]->params.empty() ? make_type(Kind::kDyn) : args[0]->params[0];
        const TypePtr element = resolve(e, inner, *find_function("_[_]"));
        return inner[0]->kind == Kind::kDyn ? undeduced() : optional_of(element);
    }

    // Texts that can be judged before anything runs.
    void check_literals(Expr& e) {
        const auto* text = e.args.empty() ? nullptr : e.args.back()->literal.as<Value::Text>();
        if (text == nullptr || e.args.back()->kind != ExprKind::kLiteral) return;
        bool is_pattern = false;
        if (e.name == "matches" || e.name == "find" || e.name == "findAll") {
            auto regex = Pattern::compile(text->view);
            if (!regex && e.name != "matches") fail(e.args.back()->position, regex.error().message);
            is_pattern = regex.has_value();
            if (regex && regex->is_small() && e.name != "findAll") e.regex = std::move(*regex);
        }
        const bool bad = (e.name == "matches" && !is_pattern) ||
                         (e.name == "duration" && !parse_duration(text->view)) ||
                         (e.name == "timestamp" && !parse_time(text->view));
        if (bad) fail(e.args.back()->position, fmt::format("invalid {} argument", e.name));
    }

    // The clauses of a literal format string must fit a literal list of arguments.
    void check_format(const Expr& form, const Expr& list) {
        if (form.is_folded || form.literal.as<Value::Text>() == nullptr ||
            list.kind != ExprKind::kList)
            return;
        const std::string_view text = form.literal.text();
        std::size_t count = 0;
        for (auto at = text.find('%'); at != text.npos; at = text.find('%', at + 1)) {
            at = text.find_first_not_of(".0123456789", at + 1);
            if (at == text.npos) return fail_if_strict(form.position, "unexpected end of string");
            if (text[at] == '%') continue;
            if (count == list.args.size())
                return fail_if_strict(list.position, fmt::format("index {} out of range", count));
            const Expr& arg = *list.args[count++];
            if (clauses_for(arg.type->kind).find(text[at]) == text.npos)
                fail_if_strict(arg.position,
                               fmt::format("formatting clause {} cannot be used with type {}",
                                           count, arg.type->text()));
        }
        if (count < list.args.size())
            fail_if_strict(list.position,
                           fmt::format("too many arguments supplied to string.format (expected {}, "
                                       "got {})",
                                       count, list.args.size()));
    }
    static std::string_view clauses_for(Kind kind) {
        if (kind == Kind::kDyn) return "sdboxXfe";
        if (kind == Kind::kInt || kind == Kind::kUint) return "sdboxX";
        if (kind == Kind::kString) return "sxXfe";
        if (kind == Kind::kBytes) return "sxX";
        if (kind == Kind::kDouble) return "sfe";
        return kind == Kind::kBool ? "sb" : "s";
    }

    // Adds the type of one more element to that of those before it.
    void add_element(TypePtr* all, Expr& element, bool optional) {
        TypePtr type = check(element);
        if (optional) {
            if (!may_be(type, Kind::kOptional)) {
                fail(element.position,
                     fmt::format("expected type 'optional_type({0})' but found '{0}'",
                                 type->text()));
                return;
            }
            type = type->params.empty() ? undeduced() : type->params[0];
        }
        TypePtr both = *all == nullptr ? type : common_type(*all, type);
        // Only the outermost type is compared: parameters are not deduced as exactly as by cel-go.
        if (*all != nullptr && !mixed_ && (*all)->kind != type->kind && !is_undeduced(**all) &&
            !is_undeduced(*type))
            fail_if_strict(element.position, fmt::format("expected type '{}' but found '{}'",
                                                         (*all)->text(), type->text()));
        if (both == nullptr && mixed_) both = make_type(Kind::kDyn);
        if (both == nullptr)
            fail(element.position,
                 fmt::format("expected type '{}' but found '{}'", (*all)->text(), type->text()));
        else
            *all = both;
    }

    TypePtr list(Expr& e) {
        TypePtr element;
        for (std::size_t i = 0; i < e.args.size(); ++i)
            add_element(&element, *e.args[i], e.optionals[i]);
        return list_of(element == nullptr ? undeduced() : element);
    }

    // An object of a type that is a variable of kType: what its fields may be is not known.
    TypePtr object(Expr& e) {
        const std::size_t slot = find(e.name.substr(0, e.name.find('.')));
        if (slot == std::string::npos || scope_[slot].type->kind != Kind::kType)
            return undeclared(e.position, e.name);
        for (std::size_t i = 1; i < e.args.size(); i += 2) {
            const Expr& value = *e.args[i];
            check(*e.args[i]);
            if (e.name == "JSONPatch") check_patch_field(*e.args[i - 1], *value.type);
            const std::string wanted = e.name + "." + std::string(e.args[i - 1]->literal.text());
            if (e.name.starts_with("Object") && value.kind == ExprKind::kMap &&
                !value.name.empty() && value.name != wanted)
                fail(
                    value.position,
                    fmt::format("unexpected type name \"{}\", expected \"{}\", which matches field "
                                "name path from root Object type",
                                value.name, wanted));
        }
        return opaque(e.name);
    }

    void check_patch_field(const Expr& field, const Type& type) {
        const std::string_view name = field.literal.text();
        if (name == "value") return;
        if (name != "op" && name != "path" && name != "from")
            fail_if_strict(field.position, fmt::format("undefined field '{}'", name));
        if (type.kind != Kind::kString && type.kind != Kind::kDyn)
            fail_if_strict(field.position,
                           fmt::format("expected type of field '{}' is 'string' but provided type "
                                       "is '{}'",
                                       name, type.text()));
    }

    TypePtr map(Expr& e) {
        if (!e.name.empty()) return object(e);
        TypePtr key, value;
        for (std::size_t i = 0; i < e.args.size(); i += 2) {
            add_element(&key, *e.args[i], false);
            add_element(&value, *e.args[i + 1], e.optionals[i / 2]);
        }
        const TypePtr dyn = undeduced();
        return map_of(key == nullptr ? dyn : key, value == nullptr ? dyn : value);
    }

    // The types of a loop's variables over `range`; empty when there is nothing to go over.
    static std::vector<TypePtr> loop_types(const Expr& e, const Type& range) {
        const TypePtr dyn = undeduced();
        const auto param = [&](std::size_t i) {
            return i < range.params.size() ? range.params[i] : dyn;
        };
        const bool two = e.variables.size() == 2;
        const bool optional = e.name == "optMap" || e.name == "optFlatMap";
        if (range.kind == Kind::kDyn) return {dyn, dyn};
        if (optional)
            return range.kind == Kind::kOptional ? std::vector{param(0)} : std::vector<TypePtr>();
        if (range.kind == Kind::kList)
            return two ? std::vector{make_type(Kind::kInt), param(0)} : std::vector{param(0)};
        if (range.kind == Kind::kMap) return {param(0), param(1)};
        return {};
    }

    TypePtr loop(Expr& e) {
        const bool binds = e.name == "bind";
        if (binds && std::ranges::count(scope_, bind_macro().name, &Variable::name) == 0)
            return undeclared(e.position, "cel");
        const TypePtr range = check(*e.args[0]);
        const std::vector<TypePtr> types = binds ? std::vector{range} : loop_types(e, *range);
        if (types.empty())
            return fail(
                e.args[0]->position,
                fmt::format("expression of type '{}' cannot be range of a comprehension (must be "
                            "list, map, or dynamic)",
                            range->text()));
        const std::size_t before = scope_.size();
        for (std::size_t i = 0; i < e.variables.size(); ++i) {
            e.slots.push_back(scope_.size());
            scope_.push_back({e.variables[i], types[i]});
        }
        for (std::size_t i = 1; i < e.args.size(); ++i)
            check(*e.args[i]);
        scope_.resize(before);
        return binds ? e.args[1]->type : loop_result(e, types);
    }

    TypePtr loop_result(const Expr& e, const std::vector<TypePtr>& types) {
        const TypePtr kBool = make_type(Kind::kBool);
        const TypePtr& body = e.args.back()->type;
        const bool filters = e.args.size() == 3 || e.name == "filter" || e.name == "exists_one";
        const bool tests = e.name == "all" || e.name == "exists";
        const Expr& condition = *e.args[1];
        if ((filters || tests) && !may_be(condition.type, Kind::kBool)) {
            const char* name = e.name == "all" ? "_&&_" : tests ? "_||_" : "_?_:_";
            return fail(condition.position,
                        fmt::format("found no matching overload for '{}' applied to '(bool, {})'",
                                    name, condition.type->text()));
        }
        if (tests || e.name == "exists_one") return kBool;
        if (e.name == "filter" || e.name == "sortBy") return list_of(types[0]);
        if (e.name == "map") return list_of(body);
        if (e.name == "transformMap") return map_of(types[0], body);
        if (e.name == "optMap") return optional_of(body);
        const Kind wanted = e.name == "optFlatMap" ? Kind::kOptional : Kind::kMap;
        if (may_be(body, wanted)) return body;
        return fail(e.args.back()->position, fmt::format("expected type '{}' but found '{}'",
                                                         make_type(wanted)->text(), body->text()));
    }

    std::vector<Variable> scope_;
    std::size_t globals_;
    bool mixed_ = false;  // lists may have elements of several types here
    std::vector<std::string>& used_;
    Issues& issues_;
    Issues strict_issues_;
};

}  // namespace

Variable bind_macro() {
    return {"@cel.bind", make_type(Type::Kind::kType)};
}

Issues check(Expr* expr, const std::vector<Variable>& variables, std::vector<std::string>* used,
             Issues* issues) {
    Checker checker(variables, used, issues);
    checker.check(*expr);
    return checker.strict_issues();
}

}  // namespace api::cel
