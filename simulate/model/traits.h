#pragma once
// What a pod's spec shows about its application. These are heuristics: an objective overrides the
// floor that they give, and they only ever withhold a cure. Pure.

#include "simulate/input/objects.h"

namespace simulate {

// The name of its image, if that is a well-known application that needs a quorum; otherwise "".
std::string quorum_program(const Pod& pod);
// Whether its image is that of a well-known application of which one pod of a pair can serve.
bool runs_as_pair(const Pod& pod);
// The name of its image, if replicas of that do not share their state by default; otherwise "".
std::string stateful_program(const Pod& pod);
// "an emptyDir" or "a hostPath" if it writes data that does not move with it; otherwise "".
std::string local_data(const Pod& pod);
// Whether it or its image is named like a controller, and none of its flags enables leader
// election.
bool is_unelected_controller(const Pod& pod);
// Whether it runs cluster-proportional-autoscaler for the Deployment of this name.
bool scales_deployment(const Pod& pod, const std::string& name);
// Whether the distribution or the cloud provider installs it, and reverts changes to it.
bool is_of_platform(const api::Message& object);

}  // namespace simulate
