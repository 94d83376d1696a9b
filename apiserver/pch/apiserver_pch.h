// What most files of the room include, compiled once.
#include <fmt/format.h>
#include <algorithm>
#include <boost/json.hpp>
#include "api/proto/admissionregistration_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/rbac_v1.pb.h"
#include "api/status.h"
#include "apiserver/server.h"
#include "base/log.h"
#include "api/schema/custom_resource.h"
