#pragma once
// What a pod's kubelet answers in its stead: its logs, commands in its containers, its ports. API
// loop.

#include <boost/json/object.hpp>
#include <memory>
#include <string>

#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/http/context.h"

namespace apiserver {

class Worker;

// pods/log, exec, attach and portforward.
base::Task<void> handle_pod_stream(Worker& server, std::shared_ptr<RequestContext> context);

// `asked`, or the only one there is. BadRequest, with upstream's words, for one that the pod has
// not, and where there are several.
base::Result<std::string> container_of(const api::core::Pod& pod, const std::string& asked);
// The query for a kubelet's containerLogs. Invalid for options that contradict each other.
base::Result<std::string> log_query(const RequestInfo& info);
// The same for its exec, attach and portForward, from what admit_connection() returns.
std::string stream_query(const boost::json::object& options);

}  // namespace apiserver
