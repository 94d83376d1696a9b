#pragma once
// The three kinds of patches, on JSON values. Pure; any thread. Errors carry a metav1.Status where
// upstream answers something else than BadRequest.

#include <google/protobuf/descriptor.h>

#include <boost/json/value.hpp>

#include "api/budget.h"
#include "base/result.h"

namespace api {

// The result of a JSON patch whose `test` operation does not hold.
enum class OnFailedTest { kError, kKeepDocument };

// The number of operations in a JSON patch. BadRequest unless it is null or an array of objects.
base::Result<std::size_t> check_json_patch(const boost::json::value& patch);

// RFC 6902, as upstream's library reads it. BadRequest as above; Invalid (422) when an operation
// is malformed or does not apply. What it adds, copies or moves deeper draws on `budget`.
base::Result<boost::json::value> json_patch(const boost::json::value& document,
                                            const boost::json::value& patch,
                                            OnFailedTest on_failed_test = OnFailedTest::kError,
                                            Budget budget = {});

// RFC 7386. As upstream, it also drops the null members of the objects in a new array.
boost::json::value merge_patch(boost::json::value document, const boost::json::value& patch);

// Kubernetes' strategic merge: lists merge by their keys, with the $patch, $retainKeys,
// $setElementOrder/… and $deleteFromPrimitiveList/… directives. `type` is the type of `document`.
// A list element that is merged more than once draws on `budget` each further time.
base::Result<boost::json::value> strategic_merge_patch(boost::json::value document,
                                                       boost::json::value patch,
                                                       const google::protobuf::Descriptor* type,
                                                       Budget budget = {});

}  // namespace api
