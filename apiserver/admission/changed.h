#pragma once
// What others made of an object on its way in, taken over. Pure.

#include <boost/json/value.hpp>

#include "api/codec/json.h"
#include "apiserver/admission/write.h"

namespace apiserver {

// The type that is written through a subresource, which may be another kind: a Scale, an Eviction.
api::TypeMeta written_type(const api::ResourceInfo& resource, const std::string& subresource);
// True if the object is not of the resource's own kind: an Eviction, a TokenRequest, exec options.
bool is_request(const AdmittedWrite& write);

// `write.object` as `shown` has it, and the other way round: `now` becomes `write.object`.
boost::json::value object_json(const AdmittedWrite& write, const api::ResourceInfo& shown);
base::Status take_object(const boost::json::value& now, const api::ResourceInfo& shown,
                         const AdmittedWrite& write, std::vector<std::string>* warnings = nullptr);

}  // namespace apiserver
