// Who may do what: Kubernetes' library for admission.

#include "api/names.h"
#include "api/schema/cel/authorizer.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/opaque.h"

namespace api::cel {
namespace {

struct Asking {
    std::shared_ptr<const AccessJudge> judge;
    AccessQuestion question;
    bool operator==(const Asking&) const = default;
};

constexpr char kPathCheck[] = "kubernetes.authorization.PathCheck";
constexpr char kGroupCheck[] = "kubernetes.authorization.GroupCheck";
constexpr char kDecision[] = "kubernetes.authorization.Decision";
using Authorizer = Of<Asking, kAuthorizerType>;
using PathCheck = Of<Asking, kPathCheck>;
using GroupCheck = Of<Asking, kGroupCheck>;
using ResourceCheck = Of<Asking, kResourceCheckType>;
using Decision = Of<AccessAnswer, kDecision>;

// The question, with one more thing said.
template <class From, class To, std::string AccessQuestion::*field>
Value narrow(Arguments args) {
    Asking out = From::get(args[0]);
    out.question.*field = args[1].text();
    return To::make(std::move(out));
}
template <std::string AccessQuestion::*field>
constexpr auto kNarrowed = narrow<ResourceCheck, ResourceCheck, field>;

Value path(Arguments args) {
    if (args[1].text().empty()) return Value::error("path must not be empty");
    return narrow<Authorizer, PathCheck, &AccessQuestion::path>(args);
}

Value service_account(Arguments args) {
    if (!bad_dns1123_label(args[1].text()).empty())
        return Value::error("Invalid service account namespace");
    if (!bad_dns1123_subdomain(args[2].text()).empty())
        return Value::error("Invalid service account name");
    Asking out = Authorizer::get(args[0]);
    out.question.account_namespace = args[1].text();
    out.question.account_name = args[2].text();
    return Authorizer::make(std::move(out));
}

template <class Check>
Value check(Arguments args) {
    Asking asking = Check::get(args[0]);
    asking.question.verb = args[1].text();
    return Decision::make((*asking.judge)(asking.question));
}

using Q = AccessQuestion;
constexpr Function kFunctions[] = {
    {"(kubernetes.authorization.Authorizer).path(string): kubernetes.authorization.PathCheck",
     path},
    {"(kubernetes.authorization.Authorizer).group(string): kubernetes.authorization.GroupCheck",
     narrow<Authorizer, GroupCheck, &Q::group>},
    {"(kubernetes.authorization.Authorizer).serviceAccount(string, string): "
     "kubernetes.authorization.Authorizer",
     service_account},
    {"(kubernetes.authorization.GroupCheck).resource(string): "
     "kubernetes.authorization.ResourceCheck",
     narrow<GroupCheck, ResourceCheck, &Q::resource>},
    {"(kubernetes.authorization.ResourceCheck).subresource(string): "
     "kubernetes.authorization.ResourceCheck",
     kNarrowed<&Q::subresource>},
    {"(kubernetes.authorization.ResourceCheck).namespace(string): "
     "kubernetes.authorization.ResourceCheck",
     kNarrowed<&Q::namespace_name>},
    {"(kubernetes.authorization.ResourceCheck).name(string): "
     "kubernetes.authorization.ResourceCheck",
     kNarrowed<&Q::name>},
    {"(kubernetes.authorization.ResourceCheck).fieldSelector(string): "
     "kubernetes.authorization.ResourceCheck",
     kNarrowed<&Q::field_selector>},
    {"(kubernetes.authorization.ResourceCheck).labelSelector(string): "
     "kubernetes.authorization.ResourceCheck",
     kNarrowed<&Q::label_selector>},
    {"(kubernetes.authorization.PathCheck).check(string): kubernetes.authorization.Decision",
     check<PathCheck>, Cost::kAccess},
    {"(kubernetes.authorization.ResourceCheck).check(string): kubernetes.authorization.Decision",
     check<ResourceCheck>, Cost::kAccess},
    {"(kubernetes.authorization.Decision).allowed(): bool",
     [](Arguments args) -> Value { return Decision::get(args[0]).allowed; }},
    {"(kubernetes.authorization.Decision).reason(): string",
     [](Arguments args) -> Value { return Decision::get(args[0]).reason; }},
    {"(kubernetes.authorization.Decision).errored(): bool",
     [](Arguments args) -> Value { return !Decision::get(args[0]).error.empty(); }},
    {"(kubernetes.authorization.Decision).error(): string",
     [](Arguments args) -> Value { return Decision::get(args[0]).error; }},
};

}  // namespace

std::span<const Function> authorizer_functions() {
    return kFunctions;
}

Value make_authorizer(std::shared_ptr<const AccessJudge> judge) {
    return Authorizer::make({std::move(judge), {}});
}

Value make_resource_check(std::shared_ptr<const AccessJudge> judge, AccessQuestion question) {
    return ResourceCheck::make({std::move(judge), std::move(question)});
}

}  // namespace api::cel
