// Optional values. or() and orValue() are the evaluator's own: they look at their argument only
// where it is needed.

#include "api/schema/cel/functions.h"

namespace api::cel {
namespace {

bool is_zero(const Value& v) {
    if (v.is_null()) return true;
    if (const auto* b = v.as<bool>()) return !*b;
    if (v.is_number()) return equals(v, std::int64_t{0});
    if (const auto* d = v.as<Duration>()) return d->nanos == 0;
    // The first moment of year 1.
    if (const auto* t = v.as<Timestamp>()) return *t == Timestamp{-62135596800, 0};
    return v.list() != nullptr || v.map() != nullptr || v.as<Value::Text>() != nullptr ||
                   v.as<Value::Bytes>() != nullptr
               ? v.size() == 0
               : false;
}

Value unwrap(Arguments args) {
    const List& list = *args[0].list();
    std::vector<Value> out;
    for (std::size_t i = 0; i < list.size(); ++i) {
        const Value element = list.at(i);
        const auto* optional = element.as<Value::Optional>();
        if (optional == nullptr) return Value::error("no such overload");
        if (optional->value != nullptr) out.push_back(*optional->value);
    }
    return out;
}

constexpr Function kFunctions[] = {
    {"optional.unwrap(list(optional_type(A))): list(A)", unwrap},
    {"(list(optional_type(A))).unwrapOpt(): list(A)", unwrap},
    {"optional.of(A): optional_type(A)", [](Arguments args) { return Value::some(args[0]); },
     Cost::kConstant},
    {"optional.none(): optional_type(A)", [](Arguments) { return Value::none(); }, Cost::kConstant},
    {"optional.ofNonZeroValue(A): optional_type(A)",
     [](Arguments args) { return is_zero(args[0]) ? Value::none() : Value::some(args[0]); },
     Cost::kConstant},
    {"(optional_type(A)).hasValue(): bool",
     [](Arguments args) -> Value { return args[0].as<Value::Optional>()->value != nullptr; },
     Cost::kConstant},
    {"(optional_type(A)).value(): A",
     [](Arguments args) {
         const auto& value = args[0].as<Value::Optional>()->value;
         return value == nullptr ? Value::error("optional.none() dereference") : *value;
     },
     Cost::kConstant},
};

}  // namespace

std::span<const Function> optional_functions() {
    return kFunctions;
}

}  // namespace api::cel
