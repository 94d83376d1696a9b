// Amounts ("1500m", "2Gi"): Kubernetes' library.

#include "api/quantity.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/opaque.h"

namespace api::cel {
namespace {

constexpr char kQuantity[] = "kubernetes.Quantity";
using Amount = Of<Quantity, kQuantity>;
using Int = std::int64_t;

const Quantity& get(Arguments args, std::size_t i = 0) {
    return Amount::get(args[i]);
}

bool is_integer(const Quantity& q) {
    return Quantity::of(q.value()) == q;
}

Value sign(Arguments args) {
    return Int{get(args).sign()};
}

constexpr Function kFunctions[] = {
    {"quantity(string): kubernetes.Quantity",
     [](Arguments args) {
         const auto q = Quantity::parse(args[0].text());
         return q ? Amount::make(*q) : Value::error(q.error().message);
     }},
    {"isQuantity(string): bool",
     [](Arguments args) -> Value { return Quantity::parse(args[0].text()).has_value(); }},
    {"sign(kubernetes.Quantity): int", sign},
    {"(kubernetes.Quantity).sign(): int", sign},
    {"(kubernetes.Quantity).isInteger(): bool",
     [](Arguments args) -> Value { return is_integer(get(args)); }},
    {"(kubernetes.Quantity).asInteger(): int",
     [](Arguments args) -> Value {
         return is_integer(get(args)) ? Value(get(args).value())
                                      : Value::error("cannot convert value to integer");
     }},
    {"(kubernetes.Quantity).asApproximateFloat(): double",
     [](Arguments args) -> Value { return get(args).as_double(); }},
    {"(kubernetes.Quantity).add(kubernetes.Quantity): kubernetes.Quantity",
     [](Arguments args) { return Amount::make(get(args) + get(args, 1)); }},
    {"(kubernetes.Quantity).add(int): kubernetes.Quantity",
     [](Arguments args) { return Amount::make(get(args) + Quantity::of(*args[1].as<Int>())); }},
    {"(kubernetes.Quantity).sub(kubernetes.Quantity): kubernetes.Quantity",
     [](Arguments args) { return Amount::make(get(args) - get(args, 1)); }},
    {"(kubernetes.Quantity).sub(int): kubernetes.Quantity",
     [](Arguments args) { return Amount::make(get(args) - Quantity::of(*args[1].as<Int>())); }},
    {"(kubernetes.Quantity).isGreaterThan(kubernetes.Quantity): bool",
     [](Arguments args) -> Value { return get(args) > get(args, 1); }},
    {"(kubernetes.Quantity).isLessThan(kubernetes.Quantity): bool",
     [](Arguments args) -> Value { return get(args) < get(args, 1); }},
    {"(kubernetes.Quantity).compareTo(kubernetes.Quantity): int",
     [](Arguments args) -> Value {
         return Int{get(args) < get(args, 1) ? -1 : get(args) > get(args, 1) ? 1 : 0};
     }},
};

}  // namespace

std::span<const Function> quantity_functions() {
    return kFunctions;
}

}  // namespace api::cel
