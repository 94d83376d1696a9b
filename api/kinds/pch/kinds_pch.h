// What nearly every file of the room includes.
#include "api/pch/objects_pch.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/quantity.h"
#include "api/util.h"
#include "api/kinds/built_in.h"
#include "api/kinds/shared.h"
