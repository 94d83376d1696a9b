#pragma once
// Stages: what becomes of an object, and when, as KWOK's files of kind Stage say it (steps, or the
// older `next`). Pure but for the random numbers that it is given; any thread.

#include <boost/json/value.hpp>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "api/scheme.h"
#include "base/random.h"
#include "base/result.h"
#include "simulate/hollow/stages/query.h"
#include "simulate/hollow/stages/template.h"
#include "api/schema/cel/program.h"

namespace tools::stages {

using WallTime = std::chrono::system_clock::time_point;

// An expression in jq or in CEL.
class Expression {
  public:
    static base::Result<Expression> jq(std::string_view text);
    static base::Result<Expression> cel(std::string_view text);
    std::vector<boost::json::value> run(const boost::json::value& object) const;

  private:
    std::variant<Query, api::cel::Program> how_;
};

struct Requirement {
    enum class Op { kIn, kNotIn, kExists, kDoesNotExist, kHolds };
    Expression expression;
    Op op = Op::kExists;
    std::vector<std::string> values;
    bool matches(const boost::json::value& object) const;
};

struct EventStep {
    std::string type;
    std::string reason;
    std::string message;
};
struct FinalizerStep {
    std::vector<std::string> add;
    std::vector<std::string> remove;
    bool empty = false;
};
struct DeleteStep {};
struct PatchStep {
    enum class Type { kDefault, kJson, kMerge, kStrategic };
    Type type = Type::kDefault;  // strategic for built-in kinds, else merge
    std::string subresource;
    std::string root;  // the field that the template fills; "": the object itself
    Template text;
};
// Makes another object, or changes it.
struct ApplyStep {
    bool is_strategic = true;  // of the patch of an existing object; otherwise a JSON merge patch
    std::string subresource;
    Template text;
};
using Step = std::variant<EventStep, FinalizerStep, DeleteStep, PatchStep, ApplyStep>;

// A number, or what an expression says of the object.
struct Amount {
    std::optional<std::int64_t> fixed;
    std::optional<Expression> from;
};

struct Stage {
    std::string name;
    const api::ResourceInfo* resource = nullptr;
    std::map<std::string, std::string> labels;
    std::map<std::string, std::string> annotations;
    std::vector<Requirement> requirements;
    Amount weight;
    Amount delay_ms;
    Amount jitter_ms;
    std::vector<Step> steps;

    bool matches(const boost::json::value& object) const;
    // From now on.
    std::chrono::milliseconds delay(const boost::json::value& object, WallTime now,
                                    base::Random& random) const;
};

// All stages of a text with one or more YAML documents; other kinds of KWOK's are left out, and so
// are stages without a selector, as KWOK does. InvalidArgument names the stage and what it has that
// is not known here.
base::Result<std::vector<Stage>> read_stages(std::string_view text, std::string_view name = "stages");

// The one that the object enters next, by their weights; null: none.
const Stage* pick(const std::vector<const Stage*>& stages, const boost::json::value& object,
                  base::Random& random);

}  // namespace tools::stages
