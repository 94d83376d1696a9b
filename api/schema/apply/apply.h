#pragma once
// Server-side apply: a manager says what it wants of an object. Its configuration is merged into
// the object; what it wanted before, wants no more and nobody else owns, goes; what it changes must
// not be somebody else's, unless it forces that. Behaviour and the words of errors: apimachinery's
// managedfields, structured-merge-diff's merge.Updater. Pure; errors carry a metav1.Status.

#include <boost/json/value.hpp>
#include <string>

#include "api/budget.h"
#include "api/schema/apply/managers.h"

namespace api::apply {

// The versions of a kind.
class Versions {
  public:
    virtual ~Versions() = default;
    // Null when there is no such version (any more).
    virtual const Type* type(const std::string& api_version) const = 0;
    // An object of one version in another; both are there.
    virtual base::Result<boost::json::value> convert(const boost::json::value& object,
                                                     const std::string& from,
                                                     const std::string& to) const = 0;
};

struct Request {
    // All objects are in the author's version and without managedFields. What one of the kind looks
    // like that says nothing; and the live one, null when there is none yet.
    boost::json::value empty;
    boost::json::value live;
    boost::json::value config;
    const char* left_out = nullptr;  // the field of the configuration that is not applied
    Author author;
    bool force = false;
    Budget budget;  // for the configuration, and the field set that records it
};

struct Applied {
    boost::json::value object;
    Managers managers;
};

// `managers`: of the live object. Conflict (409, a cause for each field) when others own what would
// change; an error without a reason (500), as upstream's, for a configuration that does not fit the
// type.
base::Result<Applied> apply(Request request, Managers managers, const Versions& versions);

}  // namespace api::apply
