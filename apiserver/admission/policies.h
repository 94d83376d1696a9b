#pragma once
// Policies: ValidatingAdmissionPolicies with their bindings. API loop.

#include <vector>

#include "apiserver/admission/policy_bindings.h"
#include "apiserver/registry/registry.h"

namespace apiserver {

class Policies {
  public:
    explicit Policies(Registry& registry) : registry_(registry), bound_(registry.caches()) {}

    // The first objection of a binding that denies, as an error. Others warn, or go to the audit
    // log.
    base::Task<void> judge(AdmittedWrite write, const WriteContext& context);

  private:
    base::Task<Judgement> ask(const ValidatingPolicy& policy, const Binding& binding,
                              AdmittedWrite write, const WriteContext& context);

    Registry& registry_;
    PolicyBindings<ValidatingPolicy, api::admissionregistration::ValidatingAdmissionPolicy,
                   api::admissionregistration::ValidatingAdmissionPolicyBinding>
        bound_;
};

}  // namespace apiserver
