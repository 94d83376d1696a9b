#include "api/schema/cel/cost.h"

#include <gtest/gtest.h>

#include <map>

#include "base/random.h"

namespace api::cel {
namespace {

// $B is a condition, $L a list of strings, $S a string and $I an integer. `x` is always a string.
// The first production of each has no placeholder.
const std::map<char, std::vector<std::string_view>> kProductions = {
    {'B',
     {"x in self",
      "$S in $L",
      "$S == $S",
      "$L == $L",
      "$S < $S",
      "$I != $I",
      "($B && $B)",
      "($B || !($B))",
      "$L.all(x, $B)",
      "$L.exists(x, $B)",
      "$L.exists_one(x, $B)",
      "sets.contains($L, $L)",
      "sets.intersects($L, $L)",
      "sets.equivalent($L, $L)",
      "$S.contains($S)",
      "$S.startsWith($S)",
      "$S.matches('^a+[b-d]*$')",
      "$L.isSorted()",
      "isURL($S)",
      "isIP($S)",
      "isQuantity($S)"}},
    {'L',
     {"self", "oldSelf", "($L + $L)", "$L.filter(x, $B)", "$L.map(x, $S)", "[$S, $S]",
      "$L.distinct()", "$L.sort()", "$L.reverse()"}},
    {'S',
     {"x", "'ab'", "self[0]", "($S + $S)", "$S.lowerAscii()", "$S.trim()", "string($S)",
      "$S.replace('a', 'bb')", "self.join('-')", "($B ? $S : $S)", "$S.find('a+')"}},
    {'I', {"size(x)", "size($L)", "size($S)", "$L.indexOf($S)", "$S.indexOf($S)", "($I + 1)"}}};

std::string expand(std::string_view text, int depth, base::Random* random) {
    std::string out;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '$' || !kProductions.contains(text[i + 1])) {
            out += text[i];
            continue;
        }
        const auto& choices = kProductions.at(text[++i]);
        out += expand(choices[depth > 0 ? random->below(choices.size()) : 0], depth - 1, random);
    }
    return out;
}

Value distinct_strings(std::size_t count, std::size_t length) {
    std::vector<Value> out;
    out.reserve(count);
    for (std::size_t i = 0; i < count; ++i)
        out.emplace_back(std::string(length - 4, 'a') + std::to_string(1000 + i));
    return out;
}

std::vector<Variable> list_variables() {
    return {{"self", parse_type("list(string)")}, {"oldSelf", parse_type("list(string)")}};
}

Program::Outcome run_on(const std::string& text, const Value& list, std::int64_t limit) {
    const Value values[] = {list, list};
    return Program::compile(text, list_variables()).value().run(values, limit);
}

TEST(CelCost, AtRunTimeIsAtMostTheEstimate) {
    for (std::uint64_t seed = 1; seed <= 500; ++seed) {
        base::Random random(seed);
        const std::string text =
            expand("self.exists_one(x, $B)", 1 + static_cast<int>(seed % 3), &random);
        const Extent string{.size = 4 + random.below(300)};
        const Extent list{.size = 1 + random.below(6), .element = &string};
        const auto outcome = run_on(text, distinct_strings(list.size, string.size), 10'000'000);
        ASSERT_FALSE(outcome.value.is_error()) << text;
        const std::uint64_t estimate = estimate_cost(text, list_variables(), list, false);
        ASSERT_LE(static_cast<std::uint64_t>(outcome.cost), estimate)
            << "seed " << seed << ": " << text;
    }
}

TEST(CelCost, ComparingLongStringsCostsByTheirNumber) {
    for (const char* text : {"oldSelf.all(x, x in self)", "sets.contains(self, oldSelf)"})
        EXPECT_TRUE(run_on(text, distinct_strings(90, 1000), 10'000).value.is_true()) << text;
}

}  // namespace
}  // namespace api::cel
