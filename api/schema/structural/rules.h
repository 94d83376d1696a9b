#pragma once
// x-kubernetes-validations: the rules of a schema, in the Common Expression Language. Compiled with
// the schema, run on objects after all else was found right. apiextensions-apiserver's
// pkg/apiserver/schema/cel.

#include <optional>
#include <string>

#include "api/schema/cel/program.h"
#include "api/schema/structural/node.h"

namespace api::structural {

struct Rule {
    // Absent when it does not compile: `error` says why.
    std::optional<cel::Program> program;
    std::string error;
    std::optional<cel::Program> message_program;
    std::string message_error;

    std::string text;     // as errors name it: its message, or itself
    std::string message;  // told where it does not hold
    std::string reason;   // "", or FieldValueForbidden, …
    std::string path;     // of the field that is told, behind the place of the rule; ""
    bool uses_old = false;
    bool optional_old = false;  // oldSelf is an optional value, and the rule runs without one, too
};

// The type that `self` has in rules; null for what rules cannot see. `root`: a whole object, with
// apiVersion, kind and the names of its metadata. The children have theirs.
cel::TypePtr rule_type(const Node& node, bool root);

// Compiles the rules of `props`; `node` has its type and children.
std::vector<Rule> compile_rules(const Props& props, const Node& node);

// Appends what keeps the rules of one schema from being run. `uncorrelatable` is the path below
// which there is no oldSelf, or "".
void check_rules(const Props& schema, const Node& node, const std::string& uncorrelatable,
                 const std::string& path, FieldErrors* errors);

// Runs all rules of a schema on an object, or on a value at `path`. What is not new is let pass.
void run_rules(const boost::json::object& object, const boost::json::object* old, const Node& node,
               FieldErrors* errors);
void run_rules(const boost::json::value& value, const Node& node, const std::string& path,
               FieldErrors* errors);

}  // namespace api::structural
