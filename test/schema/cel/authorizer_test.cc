// What expressions ask of an authorizer, and what they make of its answers.

#include "api/schema/cel/authorizer.h"

#include <gtest/gtest.h>

#include "api/schema/cel/program.h"

namespace {

using api::cel::AccessAnswer;
using api::cel::AccessJudge;
using api::cel::AccessQuestion;

// All that it is asked, as one word; it allows what has a "get" in it.
AccessAnswer judge(const AccessQuestion& q) {
    std::string all;
    for (const auto* part :
         {&q.account_namespace, &q.account_name, &q.verb, &q.path, &q.group, &q.resource,
          &q.subresource, &q.namespace_name, &q.name, &q.field_selector, &q.label_selector})
        all += *part + "|";
    return {q.verb == "get", all};
}

std::string run(const std::string& expression) {
    const std::vector<api::cel::Variable> variables = {
        {"authorizer", api::cel::opaque(api::cel::kAuthorizerType)},
        {"authorizer.requestResource", api::cel::opaque(api::cel::kResourceCheckType)}};
    const auto program = api::cel::Program::compile(expression, variables);
    if (!program) return program.error().message;
    const auto asked = std::make_shared<const AccessJudge>(judge);
    AccessQuestion written;
    written.resource = "pods";
    written.name = "p";
    const api::cel::Value values[] = {api::cel::make_authorizer(asked),
                                      api::cel::make_resource_check(asked, written)};
    const auto value = program->run(values, 1'000'000).value;
    if (value.is_error()) return "error: " + value.error_message();
    if (const auto* yes = value.as<bool>()) return *yes ? "true" : "false";
    return std::string(value.text());
}

TEST(Authorizer, IsAskedAsTheExpressionSays) {
    const std::pair<const char*, const char*> kCases[] = {
        {"authorizer.path('/healthz').check('get').allowed()", "true"},
        {"authorizer.path('/healthz').check('post').allowed()", "false"},
        {"authorizer.path('/healthz').check('get').reason()", "||get|/healthz||||||||"},
        {"authorizer.path('').check('get').allowed()", "error: path must not be empty"},
        {"authorizer.group('apps').resource('deployments').subresource('scale').namespace('n')"
         ".name('d').check('update').reason()",
         "||update||apps|deployments|scale|n|d|||"},
        {"authorizer.group('').resource('pods').fieldSelector('spec.nodeName=a')"
         ".labelSelector('b=c').check('list').reason()",
         "||list|||pods||||spec.nodeName=a|b=c|"},
        {"authorizer.serviceAccount('n', 'robot').group('').resource('pods').check('get').reason()",
         "n|robot|get|||pods||||||"},
        {"authorizer.serviceAccount('N', 'robot').path('/').check('get').allowed()",
         "error: Invalid service account namespace"},
        {"authorizer.serviceAccount('n', '').path('/').check('get').allowed()",
         "error: Invalid service account name"},
        {"authorizer.requestResource.check('delete').reason()", "||delete|||pods|||p|||"},
        {"authorizer.path('/').check('x').errored()", "false"},
        // Each costs a third of what an expression may.
        {"[1, 2, 3].exists(i, authorizer.path('/').check('x').allowed())",
         "error: operation cancelled: actual cost limit exceeded"}};
    for (const auto& [expression, wanted] : kCases)
        EXPECT_EQ(run(expression), wanted) << expression;
}

TEST(Authorizer, IsNothingToLookInto) {
    EXPECT_EQ(run("authorizer.user == 'x'"),
              "ERROR: <input>:1:11: type 'kubernetes.authorization.Authorizer' does not support "
              "field selection\n | authorizer.user == 'x'\n | ..........^");
}

}  // namespace
