// Regular expressions: matches(), and Kubernetes' find() and findAll().

#include "api/budget.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/pattern.h"

namespace api::cel {
namespace {

// `use(regex)`, or what is wrong with the pattern.
template <class Use>
Value with_regex(Arguments args, const char* fault, Use use) {
    const auto regex = Pattern::compile(args[1].text(), args[0].text().size());
    if (!regex) return Value::error(fault + regex.error().message);
    return use(*regex);
}

Value matches(Arguments args) {
    return with_regex(args, "",
                      [&](const Pattern& regex) -> Value { return regex.matches(args[0].text()); });
}

Value find(Arguments args) {
    return with_regex(args, "Illegal regex: ", [&](const Pattern& regex) -> Value {
        return std::string(regex.find(args[0].text()));
    });
}

Value find_all(Arguments args) {
    return with_regex(args, "Illegal regex: ", [&](const Pattern& regex) -> Value {
        std::vector<Value> out;
        constexpr long kTooMany = Budget::kRequest.elements + 1;
        long limit = args.size() > 2 ? *args[2].as<std::int64_t>() : -1;
        if (limit < 0 || limit > kTooMany) limit = kTooMany;
        Budget budget;
        for (const auto found : regex.find_all(args[0].text(), limit)) {
            if (!budget.draw(0, 0)) return Value::error("the result " + budget.reason());
            out.emplace_back(std::string(found));
        }
        return out;
    });
}

constexpr Function kFunctions[] = {
    {"matches(string, string): bool", matches, Cost::kRegex},
    {"(string).matches(string): bool", matches, Cost::kRegex},
    {"(string).find(string): string", find, Cost::kRegex},
    {"(string).findAll(string): list(string)", find_all, Cost::kRegex},
    {"(string).findAll(string, int): list(string)", find_all, Cost::kRegex},
};

}  // namespace

std::span<const Function> regex_functions() {
    return kFunctions;
}

}  // namespace api::cel
