#include "api/schema/cel/cost.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <set>

#include "api/ungated.h"
#include "api/schema/cel/checker.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/parser.h"

namespace api::cel {

std::uint64_t add_costs(std::uint64_t a, std::uint64_t b) {
    return a > kUnbounded - b ? kUnbounded : a + b;
}

std::uint64_t multiply_costs(std::uint64_t a, std::uint64_t b) {
    std::uint64_t out = 0;
    return __builtin_mul_overflow(a, b, &out) ? kUnbounded : out;
}

namespace {

using Kind = Expr::Kind;

// Reading a character, and a character of a pattern.
constexpr double kRead = 0.1, kPattern = 0.25;

std::uint64_t scaled(std::uint64_t size, double factor) {
    const double out = std::ceil(static_cast<double>(size) * factor);
    return out >= 1.8e19 ? kUnbounded : static_cast<std::uint64_t>(out);
}

constexpr std::uint64_t kNewList = 10, kNewMap = 30;

using Size = std::optional<std::uint64_t>;

struct Estimate {
    std::uint64_t cost = 0;
    Size known_size;
    // Of a part of a variable: its bounds, or null if it has none. Unset for a computed value.
    std::optional<const Extent*> extent;
    // The largest element and key of a list or map that the expression builds.
    Size element, key;

    std::uint64_t size() const { return known_size.value_or(kUnbounded); }
};
using Estimates = std::vector<Estimate>;

bool has_unit_size(const Type& type) {
    using T = Type::Kind;
    if (type.kind == T::kOptional) return !type.params.empty() && has_unit_size(*type.params[0]);
    return type.kind == T::kBool || type.kind == T::kInt || type.kind == T::kUint ||
           type.kind == T::kDouble || type.kind == T::kDuration || type.kind == T::kTimestamp;
}

bool is_string_or_bytes(const Type& type) {
    return type.kind == Type::Kind::kString || type.kind == Type::Kind::kBytes;
}

bool has_text_elements(const Type& list) {
    return !list.params.empty() && is_string_or_bytes(*list.params[0]);
}

// Whether a call may resolve to an overload whose last parameter is of that kind.
bool may_take(const Expr& call, Type::Kind kind) {
    return std::ranges::any_of(call.overloads, [&](const Overload* overload) {
        return !overload->params.empty() && overload->params.back()->kind == kind;
    });
}

std::uint64_t literal_argument(const Expr& call, std::size_t i, std::uint64_t otherwise) {
    if (i >= call.args.size() || call.args[i]->kind != Kind::kLiteral) return otherwise;
    const auto* number = call.args[i]->literal.as<std::int64_t>();
    return number == nullptr || *number < 0 ? otherwise : static_cast<std::uint64_t>(*number);
}

Estimate part_of_variable(const Extent* extent, Size otherwise = {}) {
    return {0, extent != nullptr ? extent->size : otherwise, extent};
}

Estimate new_list(std::uint64_t size, double factor = 1) {
    return {add_costs(scaled(size, factor), 1 + kNewList), size};
}

Estimate pairwise(std::uint64_t size, bool is_text) {
    return new_list(multiply_costs(size, size), is_text ? 2 + kRead : 2);
}

// A value with the elements of both.
Estimate mixed(std::uint64_t cost, std::uint64_t size, const Estimate& a, const Estimate& b) {
    if (!a.element || !b.element) return {cost, size};
    return {cost, size, {}, std::max(a.element, b.element), std::max(a.key, b.key)};
}

// The next four functions estimate a call without its arguments, if it is of their family.

std::optional<Estimate> estimate_operator(const Expr& e, const Estimates& args) {
    if (args.size() != 2) return std::nullopt;
    const std::uint64_t a = args[0].size(), b = args[1].size();
    const bool is_text = may_take(e, Type::Kind::kString) || may_take(e, Type::Kind::kBytes);
    const bool is_list = may_take(e, Type::Kind::kList);
    const bool orders = e.name.starts_with("_<") || e.name.starts_with("_>");
    if (e.name == "_==_" && e.args[0]->type->kind == Type::Kind::kOpaque) return Estimate{1};
    if (e.name == "_==_" || e.name == "_!=_" || (orders && is_text))
        return Estimate{scaled(std::min(a, b), kRead)};
    if (e.name == "@in" && is_list) return Estimate{b};
    if (e.name != "_+_" || (!is_text && !is_list)) return std::nullopt;
    return mixed(is_text ? scaled(add_costs(a, b), kRead) : 1, add_costs(a, b), args[0], args[1]);
}

std::optional<Estimate> estimate_string_call(const Expr& e, const Estimates& args) {
    static const std::set<std::string_view> kCopies = {"lowerAscii", "upperAscii", "substring",
                                                       "trim", "url"};
    const std::string& name = e.name;
    const std::uint64_t size = args[0].size(), last = args.back().size();
    const std::uint64_t read = scaled(size, kRead), rewrite = scaled(size, 2 * kRead);
    if (kCopies.contains(name) || (name == "string" && may_take(e, Type::Kind::kBytes)))
        return Estimate{read, size};
    if (name == "bytes" && may_take(e, Type::Kind::kString))
        return Estimate{read, multiply_costs(size, 4)};
    if (name == "strings.quote") return Estimate{read, add_costs(multiply_costs(size, 2), 2)};
    if (name == "contains") return Estimate{multiply_costs(read, scaled(last, kRead))};
    if (name == "startsWith" || name == "endsWith") return Estimate{scaled(last, kRead)};
    if (name == "matches" && !e.member && !has_change("CELGlobalMatchesCost")) return Estimate{1};
    if (name == "matches" || name == "find" || name == "findAll")
        return Estimate{
            multiply_costs(scaled(add_costs(size, 1), kRead), scaled(args[1].size(), kPattern)),
            name == "matches" ? 1 : size};
    if (name == "split") return Estimate{rewrite, literal_argument(e, 2, size)};
    if (name != "replace") return std::nullopt;
    const std::uint64_t removed = e.args[1]->kind == Kind::kLiteral ? args[1].size() : 0;
    const std::uint64_t added = args[2].size();
    if (removed == 0)
        return Estimate{rewrite, add_costs(size, multiply_costs(add_costs(size, 1), added))};
    const std::uint64_t times = add_costs(size, removed - 1) / removed;
    return Estimate{rewrite, added <= removed ? size : multiply_costs(times, added)};
}

std::optional<Estimate> estimate_parsing(const Expr& e, const Estimates& args) {
    static const std::set<std::string_view> kParsers = {
        "isIP", "cidr", "isCIDR", "quantity", "isQuantity", "semver", "isSemver", "format"};
    constexpr std::uint64_t kCompareIp = 4, kCompareCidr = 7, kFormatPattern = 32;
    if (kParsers.contains(e.name) || (e.name == "ip" && !e.member))
        return Estimate{scaled(args[0].size(), kRead)};
    if (e.name == "ip.isCanonical") return Estimate{scaled(args[0].size(), 2 * kRead)};
    const auto read = may_take(e, Type::Kind::kString) ? scaled(args.back().size(), kRead) : 0;
    if (e.name == "containsIP") return Estimate{kCompareIp + read};
    if (e.name == "containsCIDR") return Estimate{kCompareCidr + read};
    if (e.name == "validate") return Estimate{multiply_costs(read, kFormatPattern)};
    return std::nullopt;
}

std::optional<Estimate> estimate_list_call(const Expr& e, const Estimates& args) {
    static const std::set<std::string_view> kScans = {"isSorted", "sum",     "max",
                                                      "min",      "indexOf", "lastIndexOf"};
    const std::string& name = e.name;
    const Type& type = *e.args[0]->type;
    const std::uint64_t size = args[0].size();
    const Extent* extent = args[0].extent.value_or(nullptr);
    const auto element = part_of_variable(extent != nullptr ? extent->element : nullptr).size();
    const std::uint64_t text = has_text_elements(type) ? element : 0;
    if (kScans.contains(name))
        return Estimate{type.kind == Type::Kind::kList
                            ? multiply_costs(size, 1 + scaled(text, kRead))
                            : scaled(size, kRead)};
    if (name == "join") {
        const auto gaps =
            args.size() > 1 && size > 0 ? multiply_costs(size - 1, args[1].size()) : 0;
        const auto all = add_costs(multiply_costs(size, text), gaps);
        return Estimate{scaled(all, kRead), all};
    }
    if (name == "sort" || name == "distinct")
        return pairwise(size, name == "sort" && has_text_elements(type));
    if (name == "reverse") return new_list(size);
    if (name == "flatten") return new_list(size, static_cast<double>(literal_argument(e, 1, 1)));
    if (name == "lists.range") return new_list(literal_argument(e, 0, kUnbounded));
    if (name == "slice") {
        const auto begin = literal_argument(e, 1, 0), end = literal_argument(e, 2, size);
        return new_list(end - std::min(begin, end));
    }
    if (!name.starts_with("sets.")) return std::nullopt;
    const auto pairs = multiply_costs(size, args[1].size());
    return Estimate{add_costs(1, multiply_costs(pairs, name == "sets.equivalent" ? 2 : 1))};
}

// Nullopt if it costs one unit.
std::optional<Estimate> estimate_call(const Expr& e, const Estimates& args) {
    for (const auto family :
         {estimate_operator, estimate_string_call, estimate_parsing, estimate_list_call})
        if (const auto own = family(e, args)) return own;
    return std::nullopt;
}

// A macro without its range. The constants are the costs of what cel-go expands it to.
// `body` is its last argument, with the cost of all but the range.
Estimate estimate_macro(const Expr& e, const Estimate& range, const Estimate& variable,
                        const Estimate& body) {
    const auto rounds = [&](std::uint64_t each, std::uint64_t once) {
        return add_costs(multiply_costs(range.size(), add_costs(body.cost, each)), once);
    };
    if (e.name == "bind")
        return {add_costs(body.cost, kNewList), body.known_size, {}, body.element, body.key};
    if (e.name.starts_with("opt"))
        return {
            add_costs(add_costs(range.cost, body.cost), kNewList + (e.name == "optMap" ? 3 : 2))};
    if (e.name == "all") return {rounds(3, 1)};
    if (e.name == "exists") return {rounds(4, 1)};
    if (e.name == "exists_one") return {rounds(2, 2)};
    if (e.name == "filter")
        return {rounds(kNewList + 3, kNewList + 1), range.size(), {}, variable.size(), 1};
    if (e.name == "map")
        return {rounds(kNewList + 2, kNewList + 1), range.size(), {}, body.size(), 1};
    if (e.name != "sortBy")
        return {rounds(e.name == "transformMap" ? 3 : 2, kNewMap + 1), range.size()};
    const Estimate sort = pairwise(range.size(), is_string_or_bytes(*e.args[1]->type));
    return {add_costs(rounds(kNewList + 2, 2 * kNewList + 3), sort.cost), sort.size()};
}

class Estimator {
  public:
    Estimator(std::size_t variables, const Extent& self, bool self_is_fallback)
        : scope_(variables, part_of_variable(&self)),
          fallback_(self_is_fallback ? &self : nullptr) {}

    Estimate estimate(const Expr& e) {
        Estimate out = by_kind(e);
        if (!out.known_size && has_unit_size(*e.type)) out.known_size = 1;
        return out;
    }

  private:
    static Estimate plus(std::uint64_t cost, Estimate estimate) {
        estimate.cost = add_costs(estimate.cost, cost);
        return estimate;
    }

    Estimate by_kind(const Expr& e) {
        switch (e.kind) {
            case Kind::kLiteral:
                // The name of a type counts as a variable.
                if (e.literal.as<TypePtr>() != nullptr) return plus(1, part_of_variable(fallback_));
                return {0, e.literal.size()};
            case Kind::kIdent:
                return plus(1, scope_[e.slots[0]]);
            case Kind::kHas:
                return {estimate(*e.args[0]).cost};
            case Kind::kSelect:
                return select(e);
            case Kind::kCall:
                return call(e);
            case Kind::kList:
            case Kind::kMap:
                return collection(e);
            case Kind::kLoop:
                return loop(e);
        }
        return {};
    }

    // The bounds of a field, or else of an element.
    const Extent* inner(const Estimate& outer, const std::string& field = {}) const {
        if (!outer.extent) return fallback_;
        const Extent* extent = *outer.extent;
        if (extent == nullptr) return nullptr;
        const auto it = extent->fields.find(is_reserved(field) ? escape_name(field) : field);
        return it == extent->fields.end() ? extent->element : it->second;
    }

    Estimate select(const Expr& e) {
        const Estimate target = estimate(*e.args[0]);
        if (e.optional) return {add_costs(target.cost, 1)};
        const auto kind = e.args[0]->type->kind;
        const bool counts = kind == Type::Kind::kMap || kind == Type::Kind::kObject;
        return plus(add_costs(target.cost, counts ? 1 : 0),
                    part_of_variable(inner(target, e.name)));
    }

    Estimate collection(const Expr& e) {
        const bool map = e.kind == Kind::kMap;
        Estimate out{map ? kNewMap : kNewList, e.args.size() / (map ? 2 : 1), {}, 0, map ? 0 : 1};
        for (std::size_t i = 0; i < e.args.size(); ++i) {
            const Estimate part = estimate(*e.args[i]);
            out.cost = add_costs(out.cost, part.cost);
            Size& largest = map && i % 2 == 0 ? out.key : out.element;
            largest = std::max(*largest, part.size());
        }
        return out;
    }

    Estimate first_variable(const Expr& e, Estimate range) const {
        range.cost = 0;
        if (e.name == "bind") return range;
        if (e.name.starts_with("opt")) return {};
        const bool is_map = e.args[0]->type->kind == Type::Kind::kMap;
        if (!is_map && e.slots.size() == 1) return part_of_variable(inner(range), range.element);
        if (!range.extent) return part_of_variable(fallback_, range.key);
        const Extent* extent = *range.extent;
        return part_of_variable(nullptr,
                                is_map && extent != nullptr ? extent->key_size : range.key);
    }

    Estimate loop(const Expr& e) {
        const Estimate range = estimate(*e.args[0]);
        const Estimate variable = first_variable(e, range);
        const std::size_t before = scope_.size();
        scope_.resize(std::max(before, e.slots.back() + 1));
        scope_[e.slots[0]] = variable;
        if (e.slots.size() > 1) scope_[e.slots[1]] = part_of_variable(inner(range), range.element);
        Estimate body;
        for (std::size_t i = 1; i < e.args.size(); ++i)
            body = plus(body.cost, estimate(*e.args[i]));
        scope_.resize(before);
        return plus(range.cost, estimate_macro(e, range, variable, body));
    }

    Estimate call(const Expr& e) {
        if (e.args.empty()) return {1};
        Estimates args;
        std::uint64_t cost = 0;
        for (const auto& arg : e.args) {
            args.push_back(estimate(*arg));
            cost = add_costs(cost, args.back().cost);
        }
        if (e.name == "_&&_" || e.name == "_||_") return {cost};
        if (e.name == "_?_:_")
            return mixed(add_costs(args[0].cost, std::max(args[1].cost, args[2].cost)),
                         std::max(args[1].size(), args[2].size()), args[1], args[2]);
        if (const auto own = estimate_call(e, args)) return plus(cost, *own);
        Estimate out;
        if (e.name == "dyn") out = {0, args[0].known_size, {}, args[0].element, args[0].key};
        if (e.name == "_[_]" && e.args[0]->type->kind != Type::Kind::kOptional) {
            out = part_of_variable(inner(args[0]));
            if (args[0].element) out.known_size = args[0].element;
        }
        return plus(add_costs(cost, 1), out);
    }

    Estimates scope_;  // by the slots of variables
    const Extent* fallback_;
};

}  // namespace

std::uint64_t estimate_cost(std::string_view text, const std::vector<Variable>& variables,
                            const Extent& self, bool self_is_fallback) {
    Issues issues;
    std::vector<std::string> used;
    const ExprPtr expr = parse(text, &issues);
    if (expr != nullptr) check(expr.get(), variables, &used, &issues);
    if (Deadline* deadline = Deadline::current(); deadline != nullptr && deadline->has_passed())
        return kUnbounded;
    return issues.empty() ? Estimator(variables.size(), self, self_is_fallback).estimate(*expr).cost
                          : 0;
}

std::uint64_t actual_cost(const Expr& call, std::span<const Value> args) {
    // The text within a list costs nothing.
    static const Extent kElement, kList{.element = &kElement};
    Estimates sizes;
    sizes.reserve(args.size());
    for (const Value& arg : args)
        sizes.push_back({0, arg.size(), &kList});
    return estimate_call(call, sizes).value_or(Estimate{1}).cost;
}

}  // namespace api::cel
