// Arithmetic, comparison, membership. _&&_, _||_, _?_:_, _==_ and _!=_ are the evaluator's own:
// they take errors, or anything.

#include <cmath>
#include <limits>
#include <unordered_map>

#include "api/schema/cel/convert.h"
#include "api/schema/cel/functions.h"

namespace api::cel {
namespace {

using Int = std::int64_t;
using Uint = std::uint64_t;

Value overflow(std::string_view what) {
    return Value::error(std::string(what) + " overflow");
}

template <class T>
const T& get(Arguments args, std::size_t i) {
    return *args[i].as<T>();
}

// `op(a, b, &result)` is one of the compiler's functions that tell an overflow.
#define CHECKED(type, what, builtin)                                                      \
    [](Arguments args) -> Value {                                                         \
        type out = 0;                                                                     \
        if (builtin(get<type>(args, 0), get<type>(args, 1), &out)) return overflow(what); \
        return out;                                                                       \
    }
#define DOUBLES(op) \
    [](Arguments args) -> Value { return get<double>(args, 0) op get<double>(args, 1); }

Value divide_ints(Arguments args) {
    const Int a = get<Int>(args, 0), b = get<Int>(args, 1);
    if (b == 0) return Value::error("division by zero");
    if (a == std::numeric_limits<Int>::min() && b == -1) return overflow("integer");
    return a / b;
}
Value modulo_ints(Arguments args) {
    const Int a = get<Int>(args, 0), b = get<Int>(args, 1);
    if (b == 0) return Value::error("modulus by zero");
    return b == -1 ? Int{0} : a % b;
}
Value divide_uints(Arguments args) {
    if (get<Uint>(args, 1) == 0) return Value::error("division by zero");
    return get<Uint>(args, 0) / get<Uint>(args, 1);
}
Value modulo_uints(Arguments args) {
    if (get<Uint>(args, 1) == 0) return Value::error("modulus by zero");
    return get<Uint>(args, 0) % get<Uint>(args, 1);
}
Value negate_int(Arguments args) {
    const Int v = get<Int>(args, 0);
    if (v == std::numeric_limits<Int>::min()) return overflow("integer");
    return -v;
}

Value add_text(Arguments args) {
    std::string out(args[0].text());
    return out.append(args[1].text());
}
Value add_bytes(Arguments args) {
    return Value::bytes(*get<Value::Bytes>(args, 0).bytes + *get<Value::Bytes>(args, 1).bytes);
}

// Sets take what they lack; of keyed lists the right one's elements replace those with their keys.
Value add_lists(Arguments args) {
    const List &a = *args[0].list(), &b = *args[1].list();
    const bool merged = a.merge() != Type::Merge::kAtomic;
    std::vector<Value> out;
    out.reserve(a.size() + b.size());
    std::unordered_map<std::string, std::size_t> places;
    for (std::size_t i = 0; i < a.size(); ++i) {
        out.push_back(a.at(i));
        if (merged) places.emplace(a.key_of(out.back()), i);
    }
    for (std::size_t i = 0; i < b.size(); ++i) {
        Value element = b.at(i);
        const auto it = places.empty() ? places.end() : places.find(a.key_of(element));
        if (it == places.end())
            out.push_back(std::move(element));
        else if (a.merge() == Type::Merge::kKeyed)
            out[it->second] = std::move(element);
    }
    return merged ? Value::list_like(*args[0].as<Value::ListPtr>(), std::move(out)) : Value(out);
}

Value shift(const Timestamp& t, std::int64_t nanos) {
    constexpr std::int64_t kSecond = 1'000'000'000;
    constexpr std::int64_t kFirst = -62135596800, kLast = 253402300799;  // years 1 to 9999
    std::int64_t rest = t.nanos + nanos % kSecond;
    const std::int64_t carry = rest < 0 ? -1 : rest >= kSecond ? 1 : 0;
    rest -= carry * kSecond;
    const std::int64_t seconds = t.seconds + nanos / kSecond + carry;
    if (seconds < kFirst || seconds > kLast) return overflow("timestamp");
    return Timestamp{seconds, static_cast<std::int32_t>(rest), t.offset_s};
}
Value add_durations(Arguments args) {
    Int out = 0;
    if (__builtin_add_overflow(get<Duration>(args, 0).nanos, get<Duration>(args, 1).nanos, &out))
        return overflow("duration");
    return Duration{out};
}
Value subtract_durations(Arguments args) {
    Int out = 0;
    if (__builtin_sub_overflow(get<Duration>(args, 0).nanos, get<Duration>(args, 1).nanos, &out))
        return overflow("duration");
    return Duration{out};
}
Value subtract_times(Arguments args) {
    const auto &a = get<Timestamp>(args, 0), &b = get<Timestamp>(args, 1);
    Int out = 0;
    if (__builtin_mul_overflow(a.seconds - b.seconds, Int{1'000'000'000}, &out) ||
        __builtin_add_overflow(out, Int{a.nanos} - b.nanos, &out))
        return overflow("duration");
    return Duration{out};
}

Value in_list(Arguments args) {
    const List& list = *args[1].list();
    for (std::size_t i = 0; i < list.size(); ++i)
        if (args.equal(args[0], list.at(i))) return true;
    return false;
}
// Some maps answer by an empty one for keys that they do not have: then the keys themselves count.
Value in_map(Arguments args) {
    const Map& map = *args[1].map();
    const auto found = map.find(args[0]);
    if (!found || found->map() == nullptr || found->map()->size() > 0) return found.has_value();
    for (std::size_t i = 0; i < map.size(); ++i)
        if (equals(args[0], map.key(i))) return true;
    return false;
}

Value index_list(Arguments args) {
    const List& list = *args[0].list();
    // Of a dynamic type: 1.0 and 1u are places, too.
    Int i = -1;
    if (const auto* n = args[1].as<Int>())
        i = *n;
    else if (const auto* u = args[1].as<Uint>(); u != nullptr && *u < list.size())
        i = static_cast<Int>(*u);
    else if (const auto* d = args[1].as<double>();
             d != nullptr && *d == std::trunc(*d) && std::abs(*d) < 1e9)
        i = static_cast<Int>(*d);
    if (i < 0 || static_cast<std::size_t>(i) >= list.size())
        return Value::error("index out of bounds: " + std::to_string(i));
    return list.at(static_cast<std::size_t>(i));
}

Value index_map(Arguments args) {
    auto found = args[0].map()->find(args[1]);
    if (found) return std::move(*found);
    // The cost of this call does not cover printing a list or a map.
    const bool is_scalar = args[1].list() == nullptr && args[1].map() == nullptr;
    return Value::error("no such key: " + (is_scalar ? display(args[1]) : args[1].type()->text()));
}

template <int (*Wanted)(int)>
Value ordered(Arguments args) {
    const auto order = compare(args[0], args[1]);
    if (!order) return Value::error("NaN values cannot be ordered");
    return Wanted(*order) != 0;
}
int less(int order) {
    return order < 0;
}
int less_equal(int order) {
    return order <= 0;
}
int greater(int order) {
    return order > 0;
}
int greater_equal(int order) {
    return order >= 0;
}

#define ORDERED(op, f)                                                                             \
    {"_" op "_(bool, bool): bool", ordered<f>}, {"_" op "_(int, int): bool", ordered<f>},          \
        {"_" op "_(int, double): bool", ordered<f>}, {"_" op "_(int, uint): bool", ordered<f>},    \
        {"_" op "_(uint, uint): bool", ordered<f>}, {"_" op "_(uint, double): bool", ordered<f>},  \
        {"_" op "_(uint, int): bool", ordered<f>}, {"_" op "_(double, double): bool", ordered<f>}, \
        {"_" op "_(double, int): bool", ordered<f>}, {"_" op "_(double, uint): bool", ordered<f>}, \
        {"_" op "_(string, string): bool", ordered<f>},                                            \
        {"_" op "_(bytes, bytes): bool", ordered<f>},                                              \
        {"_" op "_(timestamp, timestamp): bool", ordered<f>}, {                                    \
        "_" op "_(duration, duration): bool", ordered<f>                                           \
    }

constexpr Function kFunctions[] = {
    {"_+_(int, int): int", CHECKED(Int, "integer", __builtin_add_overflow)},
    {"_+_(uint, uint): uint", CHECKED(Uint, "unsigned integer", __builtin_add_overflow)},
    {"_+_(double, double): double", DOUBLES(+)},
    {"_+_(string, string): string", add_text},
    {"_+_(bytes, bytes): bytes", add_bytes},
    {"_+_(list(A), list(A)): list(A)", add_lists},
    {"_+_(duration, duration): duration", add_durations},
    {"_+_(timestamp, duration): timestamp",
     [](Arguments args) { return shift(get<Timestamp>(args, 0), get<Duration>(args, 1).nanos); }},
    {"_+_(duration, timestamp): timestamp",
     [](Arguments args) { return shift(get<Timestamp>(args, 1), get<Duration>(args, 0).nanos); }},
    {"_-_(int, int): int", CHECKED(Int, "integer", __builtin_sub_overflow)},
    {"_-_(uint, uint): uint", CHECKED(Uint, "unsigned integer", __builtin_sub_overflow)},
    {"_-_(double, double): double", DOUBLES(-)},
    {"_-_(duration, duration): duration", subtract_durations},
    {"_-_(timestamp, timestamp): duration", subtract_times},
    {"_-_(timestamp, duration): timestamp",
     [](Arguments args) {
         const Int nanos = get<Duration>(args, 1).nanos;
         return nanos == std::numeric_limits<Int>::min() ? overflow("timestamp")
                                                         : shift(get<Timestamp>(args, 0), -nanos);
     }},
    {"_*_(int, int): int", CHECKED(Int, "integer", __builtin_mul_overflow)},
    {"_*_(uint, uint): uint", CHECKED(Uint, "unsigned integer", __builtin_mul_overflow)},
    {"_*_(double, double): double", DOUBLES(*)},
    {"_/_(int, int): int", divide_ints},
    {"_/_(uint, uint): uint", divide_uints},
    {"_/_(double, double): double", DOUBLES(/)},
    {"_%_(int, int): int", modulo_ints},
    {"_%_(uint, uint): uint", modulo_uints},
    {"-_(int): int", negate_int},
    {"-_(double): double", [](Arguments args) -> Value { return -get<double>(args, 0); }},
    {"!_(bool): bool", [](Arguments args) -> Value { return !get<bool>(args, 0); }},
    {"@in(A, list(A)): bool", in_list},
    {"@in(A, map(A, B)): bool", in_map, Cost::kConstant},
    {"_[_](list(A), int): A", index_list, Cost::kConstant},
    {"_[_](map(A, B), A): B", index_map, Cost::kConstant},
    ORDERED("<", less),
    ORDERED("<=", less_equal),
    ORDERED(">", greater),
    ORDERED(">=", greater_equal),
};

}  // namespace

std::span<const Function> operator_functions() {
    return kFunctions;
}

}  // namespace api::cel
