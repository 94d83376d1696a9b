#pragma once
// Policy: which requests go into the audit log, and how much of each. Pure.

#include <string_view>

#include "apiserver/audit/policy.pb.h"
#include "apiserver/request/user.h"
#include "apiserver/request/request_info.h"

namespace apiserver::audit {

using Rule = file::PolicyRule;

class Policy {
  public:
    // From YAML or JSON. InvalidArgument names the field, also an unknown one: a rule with a
    // misspelt condition would apply to every request.
    static base::Result<Policy> read(std::string_view text);

    // The first rule that applies, with the policy's own settings filled in. Null: the request is
    // not logged.
    const Rule* rule_for(const User& user, const RequestInfo& request) const;

  private:
    file::Policy file_;
};

}  // namespace apiserver::audit
