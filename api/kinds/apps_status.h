#pragma once
// What the statuses of the group apps may say: how many pods there are, and how many of them are
// ready. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::apps::v1 {
class DaemonSet;
class Deployment;
class ReplicaSet;
class StatefulSet;
}  // namespace k8s::io::api::apps::v1

namespace kinds {

// `at`: the object.
void check_deployment_status(const api::apps::Deployment& now, const api::apps::Deployment& old,
                             const Place& at);
void check_replica_set_status(const api::apps::ReplicaSet& now, const api::apps::ReplicaSet& old,
                              const Place& at);
void check_stateful_set_status(const api::apps::StatefulSet& now, const api::apps::StatefulSet& old,
                               const Place& at);
void check_daemon_set_status(const api::apps::DaemonSet& now, const api::apps::DaemonSet& old,
                             const Place& at);

}  // namespace kinds
