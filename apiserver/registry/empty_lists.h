#pragma once
// The lists for which an update means one thing by [], and another by omitting them. A protobuf
// message cannot tell the two apart, so they are resolved while the JSON is at hand. Pure; any
// thread.
//
//   metadata.managedFields                 [] resets the list; omitted keeps it
//   a Pod's status.resourceClaimStatuses   the same

#include <boost/json/fwd.hpp>
#include <string_view>

#include "api/object.h"

namespace apiserver {

// False if a request body certainly sets none of these lists to [], and need not be parsed for it.
bool may_have_empty_list(std::string_view body);

// Makes `object`, which replaces `current`, state what its client meant. `source` is the JSON that
// its changed parts were decoded from, or null.
void resolve_empty_lists(const boost::json::value& source, const api::Message& current,
                         api::Message* object);

}  // namespace apiserver
