#pragma once
// Which requests a FlowSchema selects. Pure.

#include "api/proto/flowcontrol_v1.pb.h"
#include "apiserver/auth/user.h"
#include "apiserver/http/request_info.h"

namespace apiserver::flow {

namespace v1 = ::k8s::io::api::flowcontrol::v1;

bool matches(const v1::FlowSchema& schema, const User& user, const RequestInfo& request);

}  // namespace apiserver::flow
