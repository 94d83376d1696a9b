// What most files of the room include, compiled once.
#include "api/client/pch/client_pch.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"
