#pragma once
// How objects are merged, compared and cut, by the types of their fields: the parts that
// server-side apply is made of. On JSON values as the codec writes them; what a type does not allow
// is found by faults_of() and not looked for elsewhere. Behaviour: structured-merge-diff's typed
// package. Pure.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "api/schema/apply/field_set.h"
#include "api/schema/apply/type.h"

namespace api::apply {

// What differs between two states of an object. A path is in one of the sets, but for elements of a
// list that became unique, or ceased to be: they are removed and added.
struct Difference {
    FieldSet added;
    FieldSet modified;
    FieldSet removed;

    bool empty() const { return added.empty() && modified.empty() && removed.empty(); }
    FieldSet changed() const { return added.union_with(modified); }
};
Difference compare(const boost::json::value& before, const boost::json::value& after,
                   const Type& type);

// Every field that `value` says something about; of atomic values only they themselves.
FieldSet fields_of(const boost::json::value& value, const Type& type);

// `live` with all that `config` says. Elements that only `live` has stay where they were among
// those of `config`, whose order holds. InvalidArgument for a list whose elements cannot be told
// apart.
base::Result<boost::json::value> merge(const boost::json::value& live,
                                       const boost::json::value& config, const Type& type);

// `value` without the members of `doomed` and what stands below them. What becomes empty is null.
boost::json::value without(const boost::json::value& value, const FieldSet& doomed,
                           const Type& type);

// `set` with each declared field that something below belongs to it: sets hold those only when they
// are owned for themselves.
FieldSet with_declared_fields(const FieldSet& set, const Type& type);

// What a configuration must not say: `.spec.foo: field not declared in schema`. At most one a map.
std::vector<std::string> faults_of(const boost::json::value& config, const Type& type);

}  // namespace api::apply
