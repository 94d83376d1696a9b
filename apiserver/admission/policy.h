#pragma once
// Policies of admission, their expressions compiled: what a validating one has against a write, and
// what a mutating one makes of it. Pure.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "apiserver/admission/access.h"
#include "apiserver/admission/write.h"
#include "api/schema/apply/type.h"
#include "api/schema/cel/cost_budget.h"
#include "api/schema/cel/lazy_variables.h"

namespace apiserver {

// All documents outlive what is made of them. Null where there is none.
struct PolicyInput {
    const boost::json::value& object;
    const boost::json::value& old_object;
    const boost::json::value& request;
    const boost::json::value& params;
    const boost::json::value& namespace_object;
    const WriteAccess& access;
};

struct Objection {
    std::string message;
    std::string reason = "Invalid";  // of the Status
    std::size_t expression = 0;      // which of the validations
    bool denies_anyway = false;      // whatever the binding's actions are
};

struct Judgement {
    std::vector<Objection> objections;
    std::vector<std::pair<std::string, std::string>> annotations;  // for the audit log
};

// What policies of both kinds have in common.
class Policy {
  public:
    const std::string& name() const { return name_; }
    const WriteFilter& filter() const { return filter_; }
    const api::admissionregistration::ParamKind* param_kind() const {
        return param_kind_ ? &*param_kind_ : nullptr;
    }
    // Whether writes go on where something in it breaks.
    bool ignores_failure() const { return ignores_failure_; }

  protected:
    using Compiled = base::Result<api::cel::Program>;
    using Values = std::vector<api::cel::Value>;
    struct Named {
        std::string name;
        std::string expression;
        Compiled program;
    };

    // `variables`: what its expressions may speak of, the policy's own and types last.
    template <class PolicyObject>
    Policy(const PolicyObject& from, std::vector<api::cel::Variable> variables);

    Compiled compile(const std::string& expression) const;
    // Expressions that share a cost budget, and the values of the policy's variables.
    class Evaluation {
      public:
        Evaluation(const Policy& policy, const PolicyInput& input, std::int64_t budget);
        Evaluation(const Evaluation&) = delete;
        Evaluation& operator=(const Evaluation&) = delete;

        // As CostBudget::run().
        api::cel::Value run(const Compiled& program) { return cost.run(program, values); }

        api::cel::CostBudget cost;
        Values values;
    };
    // Whether the match conditions are met.
    base::Result<bool> is_asked(const PolicyInput& input) const;
    static std::string broken(const std::string& expression, const std::string& why);

  private:
    std::string name_;
    WriteFilter filter_;
    std::optional<api::admissionregistration::ParamKind> param_kind_;
    std::vector<api::cel::Variable> known_;
    std::vector<MatchCondition> conditions_;
    api::cel::LazyVariables::Definitions variables_;
    bool ignores_failure_ = false;
};

class ValidatingPolicy : public Policy {
  public:
    explicit ValidatingPolicy(const api::admissionregistration::ValidatingAdmissionPolicy& from);
    // Adds an objection for each validation that does not hold. What breaks is one, too, unless the
    // policy's failures are to be ignored.
    void judge(const PolicyInput& input, Judgement* out) const;

  private:
    struct Validation {
        std::string expression;
        Compiled program;
        std::string message;
        std::string reason;
        std::optional<Compiled> message_program;
    };
    static std::string message_of(const Validation& validation, const Values& values,
                                  api::cel::CostBudget* cost);

    std::vector<Validation> validations_;
    std::vector<Named> annotations_;
};

class MutatingPolicy : public Policy {
  public:
    explicit MutatingPolicy(const api::admissionregistration::MutatingAdmissionPolicy& from);
    // Called again when others changed the object after it.
    bool is_reinvoked() const { return is_reinvoked_; }
    // What its mutations make of the object. `type`: of the version that it is in. An error for the
    // first that breaks, unless failures are to be ignored. `complete`, unless it is empty, decodes
    // and defaults the result of each mutation.
    using Complete = std::function<base::Result<boost::json::value>(const boost::json::value&)>;
    base::Result<boost::json::value> changed(const PolicyInput& input, const api::apply::Type& type,
                                             const Complete& complete = {}) const;

  private:
    struct Mutation {
        std::string expression;
        Compiled program;
        bool patches = false;  // with JSON patches; else with a configuration to apply
    };
    base::Result<boost::json::value> carry_out(const Mutation& mutation, const PolicyInput& input,
                                               const api::apply::Type& type) const;

    std::vector<Mutation> mutations_;
    bool is_reinvoked_ = false;
};

// Of policies and of their bindings.
WriteFilter read_filter(const api::admissionregistration::MatchResources& from);

}  // namespace apiserver
