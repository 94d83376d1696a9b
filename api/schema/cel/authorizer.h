#pragma once
// `authorizer` and `authorizer.requestResource`: what expressions of admission may ask about who
// may do what. Whoever makes the values answers, on the thread on which the expression runs.

#include <functional>
#include <memory>
#include <string>

#include "api/schema/cel/value.h"

namespace api::cel {

inline constexpr char kAuthorizerType[] = "kubernetes.authorization.Authorizer";
inline constexpr char kResourceCheckType[] = "kubernetes.authorization.ResourceCheck";

// Whether somebody may do something with a resource, or with a path that is none.
struct AccessQuestion {
    // A service account; "": the one whose write it is.
    std::string account_namespace, account_name;
    std::string verb;
    std::string path;
    std::string group, resource, subresource, namespace_name, name;
    std::string field_selector, label_selector;  // of lists
    bool operator==(const AccessQuestion&) const = default;
};
struct AccessAnswer {
    bool allowed = false;
    std::string reason;
    std::string error = {};  // why an authorizer failed
    bool operator==(const AccessAnswer&) const = default;
};
using AccessJudge = std::function<AccessAnswer(const AccessQuestion&)>;

Value make_authorizer(std::shared_ptr<const AccessJudge> judge);
// `question`: all but the verb.
Value make_resource_check(std::shared_ptr<const AccessJudge> judge, AccessQuestion question);

}  // namespace api::cel
