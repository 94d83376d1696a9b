#pragma once
// Goes through a pod's containers, of all three lists.

#include "api/proto/core_v1_podspec.pb.h"
#include "api/kinds/place.h"

namespace kinds {

// Calls each(container, its place). What it has in common with others is the same in all lists,
// though the types differ.
template <class Each>
void for_containers(const api::core::PodSpec& pod, const Place& spec, Each each) {
    for (int i = 0; i < pod.initcontainers_size(); ++i)
        each(pod.initcontainers(i), (spec / "initContainers")[i]);
    for (int i = 0; i < pod.containers_size(); ++i)
        each(pod.containers(i), (spec / "containers")[i]);
    for (int i = 0; i < pod.ephemeralcontainers_size(); ++i)
        each(pod.ephemeralcontainers(i).ephemeralcontainercommon(),
             (spec / "ephemeralContainers")[i]);
}

// The same without places: each(container).
template <class Each>
void each_container(const api::core::PodSpec& pod, Each each) {
    for (const auto& container : pod.initcontainers())
        each(container);
    for (const auto& container : pod.containers())
        each(container);
    for (const auto& container : pod.ephemeralcontainers())
        each(container.ephemeralcontainercommon());
}

}  // namespace kinds
