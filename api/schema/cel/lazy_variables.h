#pragma once
// LazyVariables: the map `variables` of an admission policy. Each variable is evaluated when an
// expression first reads it, and at most once. It can read only those before it. Source:
// k8s.io/apiserver's pkg/admission/plugin/cel. One thread.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/schema/cel/cost_budget.h"
#include "api/schema/cel/program.h"
#include "base/result.h"

namespace api::cel {

class LazyVariables final : public Map {
  public:
    // The compiled variables of a policy, in their order.
    class Definitions {
      public:
        void add(const std::string& name, base::Result<Program> program);

      private:
        friend class LazyVariables;
        struct Definition {
            std::string name;
            base::Result<Program> program;
        };
        std::vector<Definition> all_;
        std::map<std::string, std::size_t, std::less<>> by_name_;
    };

    // The variables are run with `*values`, of which this map is one, and draw on `*cost`. All
    // three arguments outlive it.
    LazyVariables(const Definitions& definitions, const std::vector<Value>* values,
                  CostBudget* cost);

    std::size_t size() const override { return visible_; }
    // A variable that fails is an error value.
    std::optional<Value> find(const Value& key) const override;
    Value key(std::size_t i) const override { return Value::borrowed(definitions_.all_[i].name); }

  private:
    // Sets known_[index], unless that needs a variable that has to be postponed.
    void evaluate(std::size_t index) const;

    const Definitions& definitions_;
    const std::vector<Value>* values_;
    CostBudget* cost_;
    mutable std::vector<std::optional<Value>> known_;  // empty until one is read
    mutable std::size_t visible_;                      // how many the running expression may read
    mutable int depth_ = 0;                            // of evaluate() calls
    mutable std::optional<std::size_t> postponed_;
    mutable std::int64_t built_ = 0;  // of known_
};

}  // namespace api::cel
