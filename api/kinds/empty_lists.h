#pragma once
// The lists for which a write means one thing by [], and another by omitting them. A protobuf
// message cannot tell the two apart, so they are resolved while the JSON is at hand. Pure; any
// thread.
//
//   metadata.managedFields                 [] resets the list; omitted keeps it
//   a Pod's status.resourceClaimStatuses   the same
//   an HPA's scaling policies              [] is invalid; omitted gets the default
//   a ResourceSlice's devices and counters [] counts as set, and only one may be
//   the rules of a new Role, and the like  the creator owns [], but not an omitted list

#include <boost/json/fwd.hpp>
#include <string_view>

#include "api/object.h"
#include "api/scheme.h"
#include "base/result.h"

namespace kinds {

// False if a request body certainly sets none of these lists to [], and need not be parsed for it.
bool may_have_empty_list(std::string_view body);

// Makes `object`, which replaces `current`, state what its client meant. `source` is the JSON that
// its changed parts were decoded from, or null. Fails with 422 if a list may not be empty.
base::Status resolve_empty_lists(const boost::json::value& source, const api::Message& current,
                                 api::Message* object);

// For a new object that was decoded from `body`: the empty lists that its creator owns, as
// FieldsV1, or "". Fails in the same way.
base::Result<std::string> owned_empty_lists(const api::ResourceInfo& resource,
                                            std::string_view body, const api::Message& object);

}  // namespace kinds
