#pragma once
// The worst placement. A scheduler's scores are only preferences, which a full zone or an upgrade
// overrides. So the pods of manifests are crowded into one zone and onto one node, as far as the
// scheduler's filters allow. Pure.

#include "scheduler/configuration.h"
#include "simulate/model/dump.h"
#include "simulate/model/mirror.h"

namespace simulate {

// Adds a score to each profile that outweighs all others. It ignores the pods of dumped workloads.
// `dump` and `mirror` outlive the schedulers that use `configuration`.
void place_manifests_worst(const Dump& dump, const Mirror& mirror,
                           scheduler::Configuration* configuration);

}  // namespace simulate
