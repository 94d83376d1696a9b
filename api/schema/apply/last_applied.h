#pragma once
// The annotation in which client-side `kubectl apply` keeps what it last applied, and how it moves
// to server-side apply and back. Both hold for the manager "kubectl" only. Behaviour:
// apimachinery's lastAppliedManager and lastAppliedUpdater. Pure.

#include <boost/json/value.hpp>
#include <string>
#include <vector>

#include "api/schema/apply/conflicts.h"
#include "api/schema/apply/type.h"

namespace api::apply {

// Leaves out fields that are as the annotation of `live` says: kubectl itself had applied them.
std::vector<Conflict> without_last_applied(std::vector<Conflict> conflicts,
                                           const boost::json::value& live,
                                           const std::string& api_version, const Type& type);

// Makes the annotation, where `object` has it, say `config`: client-side apply can go on from
// there.
void renew_last_applied(boost::json::value* object, const boost::json::value& config);

}  // namespace api::apply
