// What most users of the client include, compiled once a library.
#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <boost/json.hpp>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/proto/apps_v1.pb.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/coordination_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_event.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/quantity.h"
#include "api/selector.h"
#include "api/status.h"
#include "api/util.h"
#include "base/coro.h"
#include "base/log.h"
#include "api/client/client.h"
#include "api/client/controller.h"
#include "api/client/events.h"
