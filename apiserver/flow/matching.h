#pragma once
// Which requests a FlowSchema selects. Pure.

#include "api/proto/flowcontrol_v1.pb.h"
#include "apiserver/request/request_info.h"
#include "apiserver/request/user.h"

namespace apiserver::flow {

namespace v1 = ::k8s::io::api::flowcontrol::v1;

bool matches(const v1::FlowSchema& schema, const User& user, const RequestInfo& request);

}  // namespace apiserver::flow
