// What ends an expression apart from its cost, and what a policy's variables evaluate. The tests in
// real time use work that never ends, or no deadline, so a slow build does not change their
// results.

#include "api/schema/cel/deadline.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "api/schema/cel/cost.h"
#include "api/schema/cel/lazy_variables.h"
#include "api/schema/cel/pattern.h"
#include "api/schema/cel/program.h"
#include "base/random.h"
#include "base/virtual_time.h"

namespace api::cel {
namespace {

using std::chrono::milliseconds;

std::string repeated(const std::string& text, int count) {
    std::string out;
    for (int i = 0; i < count; ++i)
        out += text;
    return out;
}

base::Result<Program> compile_on_self(const std::string& text) {
    return Program::compile(text, {{"self", make_type(Type::Kind::kDyn)}});
}

Program::Outcome run_within(Deadline::Duration limit, const std::string& text,
                            const Value& self = {}) {
    const Program program = compile_on_self(text).value();
    Deadline deadline(limit);
    const Deadline::Scope scope(deadline);
    return program.run({&self, 1}, CostBudget::kExpression);
}

bool is_too_slow(const Program::Outcome& outcome) {
    return outcome.is_interrupted && !outcome.cancelled &&
           outcome.value.error_message().ends_with("of CPU time");
}

// It has 2^60 elements, and costs a few hundred units.
const std::string kEndlessList = "[dyn(1)]" + repeated(".map(x, dyn([x, x]))", 60);

TEST(CelDeadline, EndsWorkThatCostsAlmostNothing) {
    for (const char* form : {"{0} == {0}", "{0} != {0} || true", "{0}[0] in {0}",
                             "sets.contains({0}, {0})", "({0} + {0}).distinct()"}) {
        const auto outcome =
            run_within(milliseconds(1), fmt::format(fmt::runtime(form), kEndlessList));
        EXPECT_TRUE(is_too_slow(outcome)) << form;
        EXPECT_LT(outcome.cost, 10'000) << form;
    }
}

TEST(CelDeadline, InVirtualTimeEndsAtTheSameStepInEveryRun) {
    const base::VirtualTime time(1);
    const auto rounds = [](int count) {
        return fmt::format("lists.range({}).all(x, true)", count);
    };
    // A millisecond is 4,000 steps, and a round takes four with its element.
    EXPECT_TRUE(run_within(milliseconds(1), rounds(900)).value.is_true());
    const auto first = run_within(milliseconds(1), rounds(1100));
    EXPECT_TRUE(is_too_slow(first));
    EXPECT_EQ(run_within(milliseconds(1), rounds(1100)).cost, first.cost);
}

TEST(CelDeadline, InVirtualTimeDoesNotDependOnTheCacheOfPatterns) {
    const base::VirtualTime time(1);
    const std::string text = "lists.range(50).all(x, !'a'.matches(self))";
    const Value pattern(repeated("b{1000}", 5));
    EXPECT_TRUE(is_too_slow(run_within(milliseconds(2), text, pattern)));
    EXPECT_TRUE(run_within(milliseconds(10), text, pattern).value.is_true());
    EXPECT_TRUE(is_too_slow(run_within(milliseconds(2), text, pattern)));
}

TEST(CelDeadline, APatternThatWouldTakeTooLongIsNeitherCompiledNorMatched) {
    const std::string large = repeated("a{1000}", 100);
    EXPECT_TRUE(is_too_slow(run_within(milliseconds(1), "'a'.matches(self)", large)));
    EXPECT_TRUE(is_too_slow(
        run_within(milliseconds(1), "self.matches('[ab]{1000}c')", std::string(500'000, 'a'))));
    Deadline deadline(milliseconds(1));
    const Deadline::Scope scope(deadline);
    const std::string literal = "self.matches(r'" + large + "')";
    EXPECT_EQ(compile_on_self(literal).error().code, base::Code::kDeadlineExceeded);
    EXPECT_EQ(estimate_cost("true", {}, Extent()), kUnbounded);
}

TEST(CelDeadline, APatternIsCompiledOnce) {
    // In every build, this limit is below what compiling reserves.
    const auto compiles_quickly = [](const std::string& text) {
        Deadline deadline(milliseconds(1));
        const Deadline::Scope scope(deadline);
        return Pattern::compile(text).has_value();
    };
    const std::string large = repeated("a{1000}", 60);
    EXPECT_TRUE(Pattern::compile(large));
    EXPECT_TRUE(compiles_quickly(large));
    EXPECT_FALSE(compiles_quickly(large + "b"));
}

TEST(CelPattern, HasTheSizeOfItsExpandedRepetitions) {
    for (const char* text : {"a{100}", R"(\Qa{1000}\E)", "[a{1000}]", R"(\x{1000})", R"(\\pL)",
                             "[[:alpha:]{1000}]", "(ab){20}(cd){20}"})
        EXPECT_TRUE(Pattern::compile(text)->is_small()) << text;
    for (const char* text :
         {"a{1000}", "a{0,1000}", "a{1000,}", "(a{30}){30}", "((a){30}b){30}", R"([]\PN]{1000})"})
        EXPECT_FALSE(Pattern::compile(text)->is_small()) << text;
}

TEST(CelPattern, FindsAllMatchesInALongText) {
    const std::string text = repeated("ab ", 5000);
    const Pattern pattern = Pattern::compile("a.").value();
    for (const long limit : {-1L, 0L, 1L, 70L, 71L, 140L, 5000L, 9000L})
        EXPECT_EQ(pattern.find_all(text, limit), pattern.regex().find_all(text, limit)) << limit;
}

TEST(CelMemory, IsBoundedByWhatIsHeldAtOneTime) {
    const Value list(std::vector<Value>(1000, true));
    EXPECT_TRUE(run_within(Deadline::kNone, "self.all(x, (self + self)[0])", list).value.is_true());
    const auto held = run_within(Deadline::kNone, "self.map(x, self + self)", list);
    ASSERT_TRUE(held.is_interrupted);
    EXPECT_EQ(held.value.error_message(), kTooMuchBuilt);
}

TEST(CelStrings, SearchesForLongTextsAgreeWithTheStandardLibrary) {
    base::Random random(1);
    for (int round = 0; round < 200; ++round) {
        std::string text(100, 'a');
        for (char& c : text)
            c = random.below(20) == 0 ? 'b' : 'a';
        const std::string part = text.substr(random.below(70), random.below(30));
        const std::size_t from = random.below(100);
        for (const auto& [name, place] :
             {std::pair("indexOf", text.find(part, from)), {"lastIndexOf", text.rfind(part, from)}})
            EXPECT_TRUE(run_within(Deadline::kNone,
                                   fmt::format("self.{}('{}', {}) == {}", name, part, from,
                                               static_cast<std::int64_t>(place)),
                                   text)
                            .value.is_true())
                << name << " " << text << " " << part << " " << from;
    }
}

class PolicyVariables : public testing::Test {
  protected:
    void define(const std::string& name, const std::string& text) {
        definitions_.add(name, Program::compile(text, known_));
    }
    Value run(const std::string& text, std::int64_t budget = CostBudget::kPolicy) {
        CostBudget cost(budget);
        std::vector<Value> values;
        values.emplace_back(
            Value::MapPtr(std::make_shared<const LazyVariables>(definitions_, &values, &cost)));
        return cost.run(Program::compile(text, known_), values);
    }

    const std::vector<Variable> known_{{"variables", make_type(Type::Kind::kDyn)}};
    LazyVariables::Definitions definitions_;
};

TEST_F(PolicyVariables, CostOnlyWhenTheyAreReadAndOnlyOnce) {
    for (const char* name : {"a", "b"})
        define(name, "lists.range(100).all(x, true)");
    EXPECT_TRUE(run("true", 0).is_true());
    EXPECT_TRUE(run("variables.a && variables.a", 600).is_true());
    EXPECT_EQ(run("variables.a && variables.b", 600).error_message(), CostBudget::kExceeded);
}

TEST_F(PolicyVariables, FailOnlyWhatReadsThem) {
    define("zero", "1 / 0");
    define("self", "variables.self");
    EXPECT_TRUE(run("variables.zero == 1 || true").is_true());
    EXPECT_EQ(run("variables.zero").error_message(),
              R"(composited variable "zero" fails to evaluate: division by zero)");
    EXPECT_TRUE(run("variables.self").error_message().ends_with("no such key: self"));
}

TEST_F(PolicyVariables, MayFormALongChainOfDeepExpressions) {
    define("v0", "0");
    for (int i = 1; i < 500; ++i)
        define(fmt::format("v{}", i),
               fmt::format("(variables.v{0} < 0 || true ? variables.v{0} : 0){1}", i - 1,
                           repeated(" + 1", 100)));
    // Each variable is charged once, although some are started twice.
    EXPECT_TRUE(run("variables.v499 == 49900", 55'000).is_true());
}

TEST_F(PolicyVariables, HaveABoundedTotalSize) {
    define("text", "lists.range(1000).map(x, '" + std::string(5000, 'a') + "').join()");
    std::string all = "true";
    for (int i = 0; i < 10; ++i) {
        define(fmt::format("v{}", i), "variables.text + 'a'");
        all += fmt::format(" && variables.v{} != ''", i);
    }
    EXPECT_TRUE(run(all).error_message().ends_with(kTooMuchBuilt));
}

}  // namespace
}  // namespace api::cel
