#pragma once
// Which types fit which. Pure.

#include <map>
#include <string>
#include <vector>

#include "api/schema/cel/functions.h"
#include "api/schema/cel/type.h"

namespace api::cel {

// What the parameters of a signature (A, B) stand for.
using Bindings = std::map<std::string, TypePtr>;

// Whether a value of type `actual` may stand where `expected` is asked for.
bool fits(const TypePtr& expected, const TypePtr& actual, Bindings* bindings);
// The type that values of both have; null when there is none but kDyn.
TypePtr common_type(const TypePtr& a, const TypePtr& b);
// `type` with what its parameters stand for; kDyn for those that stand for nothing.
TypePtr substitute(const TypePtr& type, const Bindings& bindings);

// A dyn in a place where cel-go may deduce a type from the context, such as the element of [].
const TypePtr& undeduced();
bool is_undeduced(const Type& type);

}  // namespace api::cel
