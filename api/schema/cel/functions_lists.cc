// Lists: Kubernetes' library, cel-go's (version 3) and its sets.

#include <algorithm>

#include "api/schema/cel/functions.h"

namespace api::cel {
namespace {

using Int = std::int64_t;

std::vector<Value> elements(const Value& v) {
    std::vector<Value> out;
    const List& list = *v.list();
    out.reserve(list.size());
    for (std::size_t i = 0; i < list.size(); ++i)
        out.push_back(list.at(i));
    return out;
}

Value is_sorted(Arguments args) {
    const List& list = *args[0].list();
    for (std::size_t i = 1; i < list.size(); ++i) {
        const auto order = compare(list.at(i - 1), list.at(i));
        if (!order) return Value::error("no such overload");
        if (*order > 0) return false;
    }
    return true;
}

// Of no elements it is a T's zero.
template <class T>
Value sum(Arguments args) {
    const List& list = *args[0].list();
    if (list.size() == 0) return T{};
    Value out = list.at(0);
    for (std::size_t i = 1; i < list.size(); ++i) {
        const Value next = list.at(i);
        bool overflow = false;
        if (const auto* a = out.as<Int>(), *b = next.as<Int>(); a != nullptr && b != nullptr) {
            Int total = 0;
            overflow = __builtin_add_overflow(*a, *b, &total);
            out = total;
        } else if (const auto* u = out.as<std::uint64_t>(), *v = next.as<std::uint64_t>();
                   u != nullptr && v != nullptr) {
            std::uint64_t total = 0;
            overflow = __builtin_add_overflow(*u, *v, &total);
            out = total;
        } else if (const auto* x = out.as<double>(), *y = next.as<double>();
                   x != nullptr && y != nullptr) {
            out = *x + *y;
        } else if (const auto* d = out.as<Duration>(), *e = next.as<Duration>();
                   d != nullptr && e != nullptr) {
            Int total = 0;
            overflow = __builtin_add_overflow(d->nanos, e->nanos, &total);
            out = Duration{total};
        } else {
            return Value::error("no such overload");
        }
        if (overflow) return Value::error("integer overflow");
    }
    return out;
}

// The least for Sign -1, the greatest for 1.
template <int Sign>
Value extreme(Arguments args) {
    const List& list = *args[0].list();
    if (list.size() == 0)
        return Value::error(std::string(Sign < 0 ? "min" : "max") + " called on empty list");
    Value out = list.at(0);
    for (std::size_t i = 1; i < list.size(); ++i) {
        const Value next = list.at(i);
        const auto order = compare(next, out);
        if (!order) return Value::error("no such overload");
        if (*order * Sign > 0) out = next;
    }
    return out;
}

Value index_of(Arguments args) {
    const List& list = *args[0].list();
    for (std::size_t i = 0; i < list.size(); ++i)
        if (equals(list.at(i), args[1])) return static_cast<Int>(i);
    return Int{-1};
}
Value last_index_of(Arguments args) {
    const List& list = *args[0].list();
    for (std::size_t i = list.size(); i > 0; --i)
        if (equals(list.at(i - 1), args[1])) return static_cast<Int>(i - 1);
    return Int{-1};
}

Value slice(Arguments args) {
    const Int first = *args[1].as<Int>(), last = *args[2].as<Int>();
    const Int size = static_cast<Int>(args[0].list()->size());
    const std::string what =
        "cannot slice(" + std::to_string(first) + ", " + std::to_string(last) + "), ";
    if (first < 0 || last < 0) return Value::error(what + "negative indexes not supported");
    if (first > last)
        return Value::error(what + "start index must be less than or equal to end index");
    if (last > size) return Value::error(what + "list is length " + std::to_string(size));
    std::vector<Value> all = elements(args[0]);
    return std::vector<Value>(all.begin() + first, all.begin() + last);
}

void flatten_into(const List& list, Int depth, std::vector<Value>* out) {
    for (std::size_t i = 0; i < list.size(); ++i) {
        Value element = list.at(i);
        if (element.list() != nullptr && depth > 0)
            flatten_into(*element.list(), depth - 1, out);
        else
            out->push_back(std::move(element));
    }
}
Value flatten(Arguments args) {
    const Int depth = args.size() > 1 ? *args[1].as<Int>() : 1;
    if (depth < 0) return Value::error("level must be non-negative");
    std::vector<Value> out;
    flatten_into(*args[0].list(), depth, &out);
    return out;
}

Value distinct(Arguments args) {
    std::vector<Value> out;
    for (auto& element : elements(args[0]))
        if (std::none_of(out.begin(), out.end(),
                         [&](const Value& v) { return args.equal(v, element); }))
            out.push_back(std::move(element));
    return out;
}

Value reverse(Arguments args) {
    std::vector<Value> out = elements(args[0]);
    std::reverse(out.begin(), out.end());
    return out;
}

Value sort(Arguments args) {
    std::vector<Value> out = elements(args[0]);
    for (const auto& v : out)
        if (!compare(out[0], v)) return Value::error("list elements must be comparable");
    std::stable_sort(out.begin(), out.end(),
                     [](const Value& a, const Value& b) { return compare(a, b).value_or(0) < 0; });
    return out;
}

Value range(Arguments args) {
    constexpr Int kMost = 100'000;
    const Int count = *args[0].as<Int>();
    if (count < 0)
        return Value::error("lists.range: size must be non-negative, got " + std::to_string(count));
    if (count > kMost) return Value::error("lists.range: at most 100000 elements");
    std::vector<Value> out;
    for (Int i = 0; i < count; ++i)
        out.emplace_back(i);
    return out;
}

Value contains_all(const Value& list, const Value& wanted, Comparer& equal) {
    const std::vector<Value> all = elements(list);
    for (const auto& v : elements(wanted))
        if (std::none_of(all.begin(), all.end(),
                         [&](const Value& other) { return equal(v, other); }))
            return false;
    return true;
}
Value intersect(Arguments args) {
    const std::vector<Value> all = elements(args[0]);
    for (const auto& v : elements(args[1]))
        if (std::any_of(all.begin(), all.end(),
                        [&](const Value& other) { return args.equal(v, other); }))
            return true;
    return false;
}

#define OF_NUMBERS(name, f)                                                   \
    {"(list(int))." name "(): int", f}, {"(list(uint))." name "(): uint", f}, \
        {"(list(double))." name "(): double", f}, {                           \
        "(list(duration))." name "(): duration", f                            \
    }
#define OF_ORDERED(name, f)                                                             \
    OF_NUMBERS(name, f), {"(list(string))." name "(): string", f},                      \
        {"(list(bool))." name "(): bool", f}, {"(list(bytes))." name "(): bytes", f}, { \
        "(list(timestamp))." name "(): timestamp", f                                    \
    }

constexpr Function kFunctions[] = {
    {"(list(A)).isSorted(): bool", is_sorted},
    {"(list(int)).sum(): int", sum<Int>},
    {"(list(uint)).sum(): uint", sum<std::uint64_t>},
    {"(list(double)).sum(): double", sum<double>},
    {"(list(duration)).sum(): duration", sum<Duration>},
    OF_ORDERED("min", extreme<-1>),
    OF_ORDERED("max", extreme<1>),
    {"(list(A)).indexOf(A): int", index_of},
    {"(list(A)).lastIndexOf(A): int", last_index_of},
    {"(list(A)).slice(int, int): list(A)", slice},
    {"(list(list(A))).flatten(): list(A)", flatten},
    {"(list(dyn)).flatten(): list(dyn)", flatten},
    {"(list(dyn)).flatten(int): list(dyn)", flatten},
    {"(list(A)).distinct(): list(A)", distinct, Cost::kProduct},
    {"(list(A)).reverse(): list(A)", reverse},
    {"(list(A)).sort(): list(A)", sort},
    {"(list(A)).first(): optional_type(A)",
     [](Arguments args) {
         return args[0].list()->size() == 0 ? Value::none() : Value::some(args[0].list()->at(0));
     },
     Cost::kConstant},
    {"(list(A)).last(): optional_type(A)",
     [](Arguments args) {
         const List& list = *args[0].list();
         return list.size() == 0 ? Value::none() : Value::some(list.at(list.size() - 1));
     },
     Cost::kConstant},
    {"lists.range(int): list(int)", range, Cost::kNumber},
    {"sets.contains(list(A), list(A)): bool",
     [](Arguments args) { return contains_all(args[0], args[1], args.equal); }, Cost::kProduct},
    {"sets.equivalent(list(A), list(A)): bool",
     [](Arguments args) -> Value {
         return contains_all(args[0], args[1], args.equal).is_true() &&
                contains_all(args[1], args[0], args.equal).is_true();
     },
     Cost::kProduct},
    {"sets.intersects(list(A), list(A)): bool", intersect, Cost::kProduct},
};

}  // namespace

std::span<const Function> list_functions() {
    return kFunctions;
}

}  // namespace api::cel
