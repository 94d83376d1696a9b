#pragma once
// Parser of the Common Expression Language (github.com/google/cel-spec, doc/langdef.md), with the
// macros that Kubernetes has and optional fields (`a.?b`, `a[?b]`). Pure.

#include <string>
#include <string_view>

#include "api/schema/cel/ast.h"
#include "api/schema/cel/issue.h"

namespace api::cel {

// Null when there are issues. At most 100,000 bytes, nested at most 250 deep.
ExprPtr parse(std::string_view text, Issues* issues);

// "a.b.c" of names and selections of these; "" for anything else.
std::string dotted_name(const Expr& e);

}  // namespace api::cel
