#include "api/schema/cel/evaluator.h"

#include <algorithm>
#include <limits>

#include "api/schema/cel/convert.h"
#include "api/schema/cel/cost.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/program.h"

namespace api::cel {
namespace {

using Kind = Expr::Kind;

// What making a list or a map costs, and a round of a loop beside its body: about cel-go's.
constexpr std::int64_t kListCost = 10, kMapCost = 30, kRoundCost = 3;
// Literals and logical operators are free, but so many in a row are one step.
constexpr int kFreeSteps = 8;
// The bytes of text that a function reads in a step.
constexpr std::int64_t kReadBytes = 10;
constexpr std::int64_t kEndless = std::numeric_limits<std::int64_t>::max() / 4;

Value no_overload() {
    return Value::error("no such overload");
}

// How much there is to look through: a unit for kReadBytes, or for an element. A list may hold
// the same list many times over, so it is kEndless above `most`.
std::int64_t weight(const Value& v, std::int64_t most) {
    if (v.as<Value::Text>() != nullptr) return std::ssize(v.text()) / kReadBytes;
    if (const auto* bytes = v.as<Value::Bytes>()) return std::ssize(*bytes->bytes) / kReadBytes;
    if (const auto* optional = v.as<Value::Optional>())
        return optional->value ? weight(*optional->value, most) : 0;
    std::int64_t out = 0;
    if (const List* list = v.list())
        for (std::size_t i = 0; i < list->size() && out <= most; ++i)
            out += 1 + weight(list->at(i), most - out - 1);
    if (const Map* map = v.map())
        for (std::size_t i = 0; i < map->size() && out <= most; ++i)
            out += 1 + weight(map->value(i), most - out - 1);
    return out > most ? kEndless : out;
}

// A tenth of the lesser size. To the estimate, numbers and objects have none.
std::int64_t equality_cost(const Value& a, const Value& b) {
    const auto has_size = [](const Value& v) {
        return v.as<Value::Bytes>() != nullptr || v.list() != nullptr ||
               (v.map() != nullptr && !v.map()->is_object());
    };
    std::size_t size = has_size(a) && has_size(b) ? std::min(a.size(), b.size()) : 0;
    if (a.as<Value::Text>() != nullptr && b.as<Value::Text>() != nullptr)
        size = (a.text().size() < b.text().size() ? a : b).size();
    return static_cast<std::int64_t>((size + 9) / 10);
}

// What a function has allocated for its result, in the units of kMaxBuilt.
std::int64_t units_of(const Value& v) {
    constexpr std::int64_t kUnitBytes = 16;
    if (v.as<Value::Text>() != nullptr) return std::ssize(v.text()) / kUnitBytes;
    return v.list() != nullptr ? static_cast<std::int64_t>(v.list()->size()) : 0;
}

std::int64_t times(std::int64_t a, std::int64_t b) {
    return static_cast<std::int64_t>(std::min<std::uint64_t>(multiply_costs(a, b), kEndless));
}

// Whether it only compares the elements of its last argument with others.
bool is_search(const Expr& call) {
    return call.name == "distinct" || call.name.starts_with("sets.");
}

// Whether its result can be much larger than its arguments. Such a function bounds that itself.
bool may_multiply(const Overload& overload) {
    return overload.cost == Cost::kProduct || overload.cost == Cost::kRegex;
}

// About the elements that a call visits, apart from those that its Comparer and its Pattern report.
struct Work {
    std::int64_t linear = 1;   // if it reads each argument once
    std::int64_t at_most = 1;  // a bound for its cost
};

Work call_work(const Expr& call, const Overload& overload, std::span<const Value> args) {
    const auto both = [](std::int64_t work) { return Work{work, work}; };
    const auto size = [](const Value& v) { return static_cast<std::int64_t>(v.size()); };
    if (overload.cost == Cost::kNumber)
        return both(std::clamp<std::int64_t>(*args[0].as<std::int64_t>(), 1, kEndless));
    if (call.name == "@in" && args[1].list() != nullptr) return both(1 + size(args[1]));
    // The sum shares their elements.
    if (call.name == "_+_" && args[0].list() != nullptr &&
        args[0].list()->merge() == Type::Merge::kAtomic)
        return both(1 + size(args[0]) + size(args[1]));
    if (is_search(call)) return both(times(1 + size(args[0]), 1 + size(args.back())));
    Work out;
    for (const auto& arg : args) {
        if (overload.cost == Cost::kConstant && arg.as<Value::Text>() == nullptr) continue;
        const std::int64_t one = weight(arg, kMaxBuilt);
        if (one == kEndless) return both(one);
        out.linear += one;
        out.at_most = may_multiply(overload) ? times(out.at_most, 1 + one) : out.linear;
    }
    return out;
}

// Whether a value is of the kind that a signature asks for.
bool is_of(const Value& v, const Type& type) {
    using T = Type::Kind;
    switch (type.kind) {
        case T::kDyn:
        case T::kParam:
            return true;
        case T::kNull:
            return v.is_null();
        case T::kBool:
            return v.as<bool>() != nullptr;
        case T::kInt:
            return v.as<std::int64_t>() != nullptr;
        case T::kUint:
            return v.as<std::uint64_t>() != nullptr;
        case T::kDouble:
            return v.as<double>() != nullptr;
        case T::kString:
            return v.as<Value::Text>() != nullptr;
        case T::kBytes:
            return v.as<Value::Bytes>() != nullptr;
        case T::kDuration:
            return v.as<Duration>() != nullptr;
        case T::kTimestamp:
            return v.as<Timestamp>() != nullptr;
        case T::kList:
            return v.list() != nullptr;
        case T::kMap:
        case T::kObject:
            return v.map() != nullptr;
        case T::kOptional:
            return v.as<Value::Optional>() != nullptr;
        case T::kType:
            return v.as<TypePtr>() != nullptr;
        case T::kOpaque:
            return v.opaque() != nullptr && v.opaque()->type_name() == type.name;
    }
    return false;
}

bool is_filtering(const Expr& loop) {
    return loop.args.size() == 3 || loop.name == "filter" || loop.name == "exists_one";
}

const Value* inside(const Value& v) {
    const auto* optional = v.as<Value::Optional>();
    return optional == nullptr ? nullptr : optional->value.get();
}

}  // namespace

bool Evaluator::spend(std::int64_t cost, std::int64_t steps) {
    if (steps == 0 && ++free_steps_ == kFreeSteps) steps = 1;
    if (steps > 0) free_steps_ = 0;
    cost_ = std::min(cost_ + cost, limit_ + 1);
    deadline_.spend(steps);
    return !cancelled();
}

bool Evaluator::build(std::int64_t units) {
    built_ = std::min(built_ + units, kEndless);
    is_too_large_ = is_too_large_ || built_ > kMaxBuilt;
    return !cancelled();
}

Value Evaluator::cancellation() const {
    if (cost_ > limit_) return Value::error("operation cancelled: actual cost limit exceeded");
    return Value::error(is_too_large_ ? kTooMuchBuilt : deadline_.reason());
}

bool Evaluator::spend_on_call(const Expr& e, const Overload& overload,
                              std::span<const Value> args) {
    if (overload.cost == Cost::kUnit) return spend(1);
    if (overload.cost == Cost::kAccess) return spend(350'000);
    if (overload.cost == Cost::kPrefix)
        return spend(static_cast<std::int64_t>((args[1].size() + 9) / 10));
    const Work work = call_work(e, overload, args);
    if (work.at_most == 1) return spend(1);
    const auto cost = std::min<std::uint64_t>(work.at_most, actual_cost(e, args));
    if (!spend(static_cast<std::int64_t>(cost), std::min(work.linear, kMaxBuilt))) return false;
    const Type::Kind result = overload.result->kind;
    const bool allocates = overload.cost != Cost::kConstant && result != Type::Kind::kBool &&
                           result != Type::Kind::kInt && !is_search(e);
    return !allocates || build(work.linear);
}

Value Evaluator::compute(const Expr& e) {
    const std::int64_t before = built_;
    Value out = e.kind == Kind::kCall ? call(e) : loop(e);
    if (out.as<bool>() != nullptr || out.is_number()) built_ = before;
    return out;
}

Value Evaluator::run(const Expr& e) {
    if (!spend(e.kind == Kind::kIdent || e.kind == Kind::kSelect || e.kind == Kind::kLoop ? 1 : 0))
        return cancellation();
    if (e.is_folded) return e.literal;
    switch (e.kind) {
        case Kind::kLiteral:
            return e.literal;
        case Kind::kIdent:
            return e.slots[0] < frame_.size() ? frame_[e.slots[0]] : Value();  // omitted: null
        case Kind::kSelect:
        case Kind::kHas:
            return select(e);
        case Kind::kCall:
        case Kind::kLoop:
            return compute(e);
        case Kind::kList:
            return list(e);
        case Kind::kMap:
            return map(e);
    }
    return no_overload();
}

Value Evaluator::select(const Expr& e) {
    const Value target = run(*e.args[0]);
    if (target.is_error()) return target;
    if (target.as<Value::Optional>() == nullptr) return field(target, e);
    const Value* value = inside(target);
    if (value == nullptr) return e.kind == Kind::kHas ? Value(false) : Value::none();
    if (e.kind == Kind::kHas) return field(*value, e);
    const Map* object = value->map();
    if (object == nullptr) return value->list() != nullptr ? no_overload() : Value::none();
    auto found = object->find(Value::borrowed(e.name));
    return found ? Value::some(std::move(*found)) : Value::none();
}

Value Evaluator::field(const Value& target, const Expr& e) {
    const Map* object = target.map();
    if (target.list() != nullptr) return no_overload();
    // Null and scalars have no fields, so has(oldObject.spec) is false in a CREATE.
    auto found = object != nullptr ? object->find(Value::borrowed(e.name)) : std::nullopt;
    if (e.kind == Kind::kHas) return found && found->is_error() ? *found : Value(found.has_value());
    if (e.optional) return found ? Value::some(std::move(*found)) : Value::none();
    return found ? std::move(*found) : Value::error("no such key: " + e.name);
}

Value Evaluator::call(const Expr& e) {
    if (e.name == "_&&_") return logical(e, false);
    if (e.name == "_||_") return logical(e, true);
    if (e.name == "_?_:_") {
        const Value condition = run(*e.args[0]);
        if (condition.is_error()) return condition;
        if (condition.as<bool>() == nullptr) return no_overload();
        return run(*e.args[condition.is_true() ? 1 : 2]);
    }
    if (e.member && (e.name == "or" || e.name == "orValue")) return optional_call(e);
    std::vector<Value> args;
    args.reserve(e.args.size());
    for (const auto& arg : e.args) {
        args.push_back(run(*arg));
        if (args.back().is_error()) return args.back();
    }
    if (e.name == "_==_" || e.name == "_!=_") {
        const bool is_equal = equals(args[0], args[1]);
        if (!spend(equality_cost(args[0], args[1]), 1))
            return cancellation();
        if (e.name == "_==_" && args[0].opaque() != nullptr && !args[1].is_null() &&
            !is_of(args[1], *args[0].type()))
            return no_overload();
        return is_equal == (e.name == "_==_");
    }
    const bool optional =
        e.name == "_[?_]" || (e.name == "_[_]" && args[0].as<Value::Optional>() != nullptr);
    if (!optional) return dispatch(e, args);
    if (args[0].as<Value::Optional>() != nullptr) {
        const Value* value = inside(args[0]);
        if (value == nullptr) return Value::none();
        args[0] = Value(*value);
    }
    Value found = dispatch(e, args);
    const bool missing =
        found.is_error() && !cancelled() && found.error_message() != "no such overload";
    return missing ? Value::none() : found.is_error() ? found : Value::some(std::move(found));
}

// An error counts only if no other operand decides.
Value Evaluator::logical(const Expr& e, bool decisive) {
    Value error;
    for (const auto& arg : e.args) {
        Value v = run(*arg);
        if (cancelled()) return v;
        const bool* b = v.as<bool>();
        if (b != nullptr && *b == decisive) return decisive;
        if (b == nullptr && error.is_null()) error = v.is_error() ? v : no_overload();
    }
    return error.is_null() ? Value(!decisive) : error;
}

Value Evaluator::optional_call(const Expr& e) {
    Value first = run(*e.args[0]);
    if (first.is_error()) return first;
    if (first.as<Value::Optional>() == nullptr) return no_overload();
    const Value* value = inside(first);
    if (value == nullptr) return run(*e.args[1]);
    return e.name == "or" ? first : Value(*value);
}

Value Evaluator::dispatch(const Expr& e, std::span<const Value> args) {
    for (const Overload* overload : e.overloads) {
        bool all = true;
        for (std::size_t i = 0; all && i < args.size(); ++i)
            all = is_of(args[i], *overload->params[i]) ||
                  (i == 1 && e.name.starts_with("_[") && args[i].is_number());
        if (!all) continue;
        if (!spend_on_call(e, *overload, args))
            return cancellation();
        if (e.regex && e.name == "find") return std::string(e.regex->find(args[0].text()));
        if (e.regex) return e.regex->matches(args[0].text());
        Comparer equal;
        Value out = overload->run({args, equal});
        if (!may_multiply(*overload) || build(units_of(out))) return out;
        return cancellation();
    }
    return no_overload();
}

Value Evaluator::list(const Expr& e) {
    spend(kListCost);
    std::vector<Value> out;
    for (std::size_t i = 0; i < e.args.size(); ++i) {
        Value v = run(*e.args[i]);
        if (v.is_error()) return v;
        if (!e.optionals[i]) {
            out.push_back(std::move(v));
        } else if (v.as<Value::Optional>() == nullptr) {
            return no_overload();
        } else if (const Value* value = inside(v)) {
            out.push_back(*value);
        }
    }
    return out;
}

Value Evaluator::map(const Expr& e) {
    spend(kMapCost);
    std::vector<std::pair<Value, Value>> out;
    for (std::size_t i = 0; i < e.args.size(); i += 2) {
        Value key = run(*e.args[i]);
        if (key.is_error()) return key;
        Value value = run(*e.args[i + 1]);
        if (value.is_error()) return value;
        if (e.optionals[i / 2]) {
            if (value.as<Value::Optional>() == nullptr) return no_overload();
            const Value* there = inside(value);
            if (there == nullptr) continue;
            value = Value(*there);
        }
        out.emplace_back(std::move(key), std::move(value));
    }
    return Value::map(std::move(out));
}

Value Evaluator::loop(const Expr& e) {
    const Value range = run(*e.args[0]);
    // An error in a bound value counts only where that is used.
    if (range.is_error() && e.name != "bind") return range;
    const std::size_t before = frame_.size();
    frame_.resize(std::max(before, e.slots.back() + 1));
    Value out;
    if (e.name == "bind") {
        frame_[e.slots[0]] = range;
        out = run(*e.args[1]);
    } else if (e.name == "optMap" || e.name == "optFlatMap") {
        const Value* value = inside(range);
        if (range.as<Value::Optional>() == nullptr) {
            out = no_overload();
        } else if (value == nullptr) {
            out = Value::none();
        } else {
            frame_[e.slots[0]] = *value;
            out = run(*e.args[1]);
            if (e.name == "optMap" && !out.is_error()) out = Value::some(std::move(out));
        }
    } else {
        out = loop_over(e, range);
    }
    frame_.resize(before);
    return out;
}

Value Evaluator::loop_over(const Expr& e, const Value& range) {
    const List* list = range.list();
    const Map* map = range.map();
    if (list == nullptr && map == nullptr) return no_overload();
    Gathered out;
    const std::size_t size = list != nullptr ? list->size() : map->size();
    const bool two = e.variables.size() == 2;
    // These pay only for the rounds whose condition holds.
    const bool filters = is_filtering(e);
    for (std::size_t i = 0; i < size && !out.decided; ++i) {
        if (!spend(filters ? 0 : kRoundCost))
            return cancellation();
        if (list != nullptr) {
            const Value element = list->at(i);
            if (two)
                step(e, static_cast<std::int64_t>(i), element, &out);
            else
                step(e, element, {}, &out);
        } else {
            step(e, map->key(i), two ? map->value(i) : Value(), &out);
        }
        if (cancelled()) return cancellation();
    }
    return result(e, std::move(out));
}

void Evaluator::step(const Expr& e, const Value& first, const Value& second, Gathered* out) {
    frame_[e.slots[0]] = first;
    if (e.slots.size() > 1) frame_[e.slots[1]] = second;
    const bool tests = e.name == "all" || e.name == "exists";
    const bool filters = is_filtering(e);
    Value v = run(*e.args[1]);
    if ((tests || filters) && !v.is_error() && v.as<bool>() == nullptr) v = no_overload();
    if (v.is_error()) {
        if (out->error.is_null()) out->error = v;
        out->decided = !tests;  // an element that decides may follow
        return;
    }
    if (tests) {
        if (v.is_true() == (e.name == "exists")) {
            out->error = Value();
            out->count = 1;
            out->decided = true;
        }
        return;
    }
    if (filters && (!v.is_true() || !spend(2))) return;
    if (e.name == "exists_one") {
        ++out->count;
    } else if (e.name == "filter") {
        out->list.push_back(first);
    } else {
        if (e.args.size() == 3) v = run(*e.args[2]);
        if (v.is_error()) {
            out->error = v;
            out->decided = true;
        } else if (e.name == "map") {
            out->list.push_back(std::move(v));
        } else if (e.name == "sortBy" || e.name == "transformMap") {
            out->entries.emplace_back(first, std::move(v));
        } else if (const Map* entries = v.map()) {  // transformMapEntry
            for (std::size_t i = 0; i < entries->size(); ++i)
                out->entries.emplace_back(entries->key(i), entries->value(i));
        } else {
            out->error = no_overload();
            out->decided = true;
        }
    }
}

Value Evaluator::result(const Expr& e, Gathered gathered) {
    if (!gathered.error.is_null()) return gathered.error;
    if (e.name == "all") return gathered.count == 0;
    if (e.name == "exists") return gathered.count == 1;
    if (e.name == "exists_one") return gathered.count == 1;
    if (e.name == "filter" || e.name == "map") return std::move(gathered.list);
    auto& entries = gathered.entries;
    if (e.name != "sortBy") return Value::map(std::move(entries));
    for (const auto& entry : entries)
        if (!compare(entries[0].second, entry.second))
            return Value::error("list elements must be comparable");
    std::stable_sort(entries.begin(), entries.end(), [](const auto& a, const auto& b) {
        return compare(a.second, b.second).value_or(0) < 0;
    });
    std::vector<Value> out;
    for (auto& entry : entries)
        out.push_back(std::move(entry.first));
    return out;
}

}  // namespace api::cel
