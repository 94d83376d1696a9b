#pragma once
// SettledSpec: the spec of a stored custom resource, as text that the CRD's present schema has
// pruned and defaulted. An update that leaves it alone can work on a stub of the object, and so
// need not parse it. Pure.

#include <memory>
#include <string_view>

#include "api/object.h"
#include "api/scheme.h"

namespace api {

class SettledSpec {
  public:
    // `stored` is as `resource` shows it, and outlives this. It has a settled spec if that is its
    // first field after the metadata, and it was written since ResourceInfo::complete_since.
    SettledSpec(const ResourceInfo& resource, const Message& stored);

    // A copy of `object` with {} for its spec. Null unless it has the settled one.
    std::unique_ptr<Message> stub_of(const Message& object) const;
    // Puts the settled spec in place of whatever has become of a stub's. False, and nothing is
    // changed, if the stub has lost its spec.
    bool restore(Message* stub) const;

  private:
    std::string_view text_;  // {"spec":{…}, or empty
};

}  // namespace api
